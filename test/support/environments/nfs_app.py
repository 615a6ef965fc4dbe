"""An app that holds a file open over NFSv4, and writes to it when it is stopped. It runs with Debian 12's Python.

It uses libnfs, because a kind node can mount NFS only if the kernel of the host supports that.

Usage: nfs_app.py nfs://HOST/DIRECTORY?version=4    The directory must contain the files `database` and `lease`.
"""

import ctypes
import os
import signal
import sys
from ctypes import byref, c_char_p, c_uint64, c_void_p

LAST_WRITE = b"closed cleanly\n"


def main(url):
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    libnfs = ctypes.CDLL("libnfs.so.13")
    libnfs.nfs_init_context.restype = c_void_p
    libnfs.nfs_get_error.restype = c_char_p
    libnfs.nfs_parse_url_dir.restype = ctypes.POINTER(c_char_p)  # The structure begins with the server and the path.
    context = c_void_p(libnfs.nfs_init_context())

    def call(name, *arguments):
        if getattr(libnfs, name)(context, *arguments) < 0:
            sys.exit(f"{name}: {libnfs.nfs_get_error(context)}")

    def open_file(path, flags):
        file = c_void_p()
        call("nfs_open", path, flags, byref(file))
        return file

    call("nfs_mount", *libnfs.nfs_parse_url_dir(context, url.encode())[:2])
    database = open_file(b"/database", os.O_RDWR | os.O_APPEND)
    os.write(1, b"the database is open\n")
    while not signal.sigtimedwait([signal.SIGTERM], 10):
        call("nfs_close", open_file(b"/lease", os.O_RDONLY))  # Unlike a kernel, libnfs does not renew its lease.
    call("nfs_write", database, c_uint64(len(LAST_WRITE)), LAST_WRITE)
    call("nfs_close", database)


if __name__ == "__main__":
    main(sys.argv[1])
