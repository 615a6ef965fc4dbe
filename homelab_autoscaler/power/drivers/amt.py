"""Driver for Intel AMT (vPro), which uses WS-Management: SOAP over HTTP with Digest authentication.

AMT cannot press the power button. It passes a graceful shutdown to a service in the operating system (LMS), and offers
it only while that service runs. See "Change System Power State" in the Intel AMT Implementation and Reference Guide,
and https://github.com/device-management-toolkit/go-wsman-messages.
"""

import uuid
from typing import Final, override

import requests

from homelab_api.drivers import Amt
from homelab_autoscaler.power.driver import (
    BusyError,
    CommandRejectedError,
    CredentialsError,
    DeviceState,
    Driver,
    DriverContext,
    NotSupportedError,
    UnconfirmedError,
)
from homelab_autoscaler.power.replies import decode_body, explanations, json_field, json_text
from homelab_autoscaler.power.transport.http_client import DeviceClient, parse_response

_CIM: Final = "http://schemas.dmtf.org/wbem/wscim/1/cim-schema/2"
_STATUS_CLASS: Final = "CIM_AssociatedPowerManagementService"
_SERVICE: Final = f"{_CIM}/CIM_PowerManagementService"
_GET: Final = "http://schemas.xmlsoap.org/ws/2004/09/transfer/Get"
_ADDRESSING: Final = "http://schemas.xmlsoap.org/ws/2004/08/addressing"
_ANONYMOUS: Final = f"<a:Address>{_ADDRESSING}/role/anonymous</a:Address>"
_HOST: Final = (
    f"{_ANONYMOUS}<a:ReferenceParameters><w:ResourceURI>{_CIM}/CIM_ComputerSystem</w:ResourceURI><w:SelectorSet>"
    '<w:Selector Name="CreationClassName">CIM_ComputerSystem</w:Selector>'
    '<w:Selector Name="Name">ManagedSystem</w:Selector></w:SelectorSet></a:ReferenceParameters>'
)

# Values of PowerState. The standard calls 8 "Off - Soft", but AMT removes power at once.
_ON, _FORCE_OFF, _GRACEFUL_OFF = "2", "8", "12"
_STATES: Final = {
    _ON: DeviceState.ON,
    **dict.fromkeys(("3", "4"), DeviceState.PAUSED),  # Asleep, so memory is lost without power.
    **dict.fromkeys(("6", "7", _FORCE_OFF, _GRACEFUL_OFF, "13"), DeviceState.OFF),  # 7 is hibernation.
    **dict.fromkeys(("5", "9", "10", "14", "15", "16"), DeviceState.POWERING_ON),  # A power cycle or a reset.
}

# Values of ReturnValue.
_ACCEPTED: Final = frozenset({"0", "4096"})
_NOT_SUPPORTED: Final = "1"
_BUSY: Final = frozenset({"2", "6", "4097", "4099"})
"""AMT returns 2, "unknown error", during a KVM session and until the previous power change has finished."""
_FAILED: Final = "4"
_REJECTED: Final = {_FAILED: "failed", "5": "invalid parameter", "4098": "timeout not supported"}

_CLOSE_SESSIONS: Final = "Close any KVM, serial or storage redirection session"
_NO_GRACEFUL_SHUTDOWN: Final = (
    "AMT offers no graceful shutdown. Run Intel LMS on the machine, or shut down with ssh or talos"
)


class AmtDriver(Driver):
    """Controls one machine through its management engine."""

    model = Amt

    def __init__(self, settings: Amt, context: DriverContext) -> None:
        super().__init__(settings, context)
        self._address = Amt.with_default_port(settings.address).rstrip("/").removesuffix("/wsman")
        self._http = DeviceClient(
            settings.model_copy(update={"address": self._address}),
            context,
            {"Accept": "*/*", "Content-Type": "application/soap+xml; charset=utf-8"},
            (context.header_secret(settings.secret_name, "username"), context.secret(settings.secret_name, "password")),
            weak_digest=True,  # AMT has only MD5.
        )
        self._available: list[object] = []  # The states that could be requested at the last read.

    @override
    def read(self) -> DeviceState:
        """Return the machine's PowerState."""
        status = json_field(self._call(f"{_CIM}/{_STATUS_CLASS}", _GET), _STATUS_CLASS)
        if status is None:
            raise BusyError(f"{self._address} did not report a power state. Check that address is that of Intel AMT")
        available = json_field(status, "AvailableRequestedPowerStates")
        self._available = available if isinstance(available, list) else [available] if available else []
        return _STATES.get(json_text(status, "PowerState"), DeviceState.UNKNOWN)

    @override
    def power_on(self) -> None:
        """Power on, or wake from sleep or hibernation."""
        self._request_state(_ON)

    @override
    def power_off(self) -> None:
        """Request a graceful shutdown, if AMT currently offers it."""
        state = self.read()
        if _GRACEFUL_OFF in self._available:
            self._request_state(_GRACEFUL_OFF)
        elif state is DeviceState.PAUSED:
            raise CommandRejectedError("the machine is asleep, so it cannot shut down. Wake it and try again")
        elif state is DeviceState.ON and not self._is_blocked():
            raise NotSupportedError(_NO_GRACEFUL_SHUTDOWN)
        else:  # LMS may still be running, so it must not trigger `hardIfNoSoft`.
            raise BusyError(f"AMT does not allow a power-off now. {_CLOSE_SESSIONS}")

    @override
    def force_off(self) -> None:
        """Remove power immediately."""
        self._request_state(_FORCE_OFF)

    @override
    def check(self, state: DeviceState) -> str:
        """Also report if a graceful shutdown would fail. This is not an error, as another driver may do it."""
        text = super().check(state)
        if state is DeviceState.ON and _GRACEFUL_OFF not in self._available and not self._is_blocked():
            return f"{text}, and AMT offers no graceful shutdown"
        return text

    @override
    def close(self) -> None:
        """Close the connection."""
        self._http.close()

    def _is_blocked(self) -> bool:
        """Return whether AMT offers no power-off at all, as during a redirection session. Old firmware has no list."""
        return bool(self._available) and _FORCE_OFF not in self._available

    def _request_state(self, state: str) -> None:
        body = (
            f'<p:RequestPowerStateChange_INPUT xmlns:p="{_SERVICE}"><p:PowerState>{state}</p:PowerState>'
            f"<p:ManagedElement>{_HOST}</p:ManagedElement></p:RequestPowerStateChange_INPUT>"
        )
        reply = self._call(_SERVICE, f"{_SERVICE}/RequestPowerStateChange", body)
        result = json_text(reply, "RequestPowerStateChange_OUTPUT", "ReturnValue")
        if result in _ACCEPTED:
            return
        if result == _NOT_SUPPORTED:
            raise NotSupportedError(f"AMT does not support the power state {state} (ReturnValue {result})")
        if result in _BUSY:
            raise BusyError(f"AMT does not allow this power change now (ReturnValue {result}). {_CLOSE_SESSIONS}")
        if result == _FAILED:
            self.context.mark_possible_shutdown()
        if result in _REJECTED:
            raise CommandRejectedError(
                f"AMT rejected the command (ReturnValue {result}, {_REJECTED[result]}). See its event log"
            )
        raise UnconfirmedError("AMT did not report whether it accepted the command")

    def _call(self, resource: str, action: str, body: str = "") -> object:
        """Send a request, which is a command if it has a body. Return the body of the reply, or None."""
        envelope = (
            '<?xml version="1.0" encoding="utf-8"?><s:Envelope xmlns:s="http://www.w3.org/2003/05/soap-envelope" '
            f'xmlns:a="{_ADDRESSING}" xmlns:w="http://schemas.dmtf.org/wbem/wsman/1/wsman.xsd"><s:Header>'
            f"<a:Action>{action}</a:Action><a:To>/wsman</a:To><w:ResourceURI>{resource}</w:ResourceURI>"
            f"<a:MessageID>uuid:{uuid.uuid4()}</a:MessageID><a:ReplyTo>{_ANONYMOUS}</a:ReplyTo></s:Header>"
            f"<s:Body>{body}</s:Body></s:Envelope>"
        )
        response = self._http.exchange(requests.Request("POST", "/wsman", data=envelope.encode()), command=bool(body))
        reply = json_field(decode_body(response.content), "Body")
        fault = json_text(reply, "Fault", "Code", "Subcode", "Value").rpartition(":")[2]
        explanation = self.context.quote(fault, *explanations(json_field(reply, "Fault")))
        if fault == "AccessDenied":
            raise CredentialsError(
                f"the AMT user may not control power{explanation}. Give it the Remote Control permission"
            )
        if fault in {"Concurrency", "EndpointUnavailable", "QuotaLimit"}:
            raise BusyError(f"AMT is busy{explanation}")
        parse_response(self._address, response, self.context, command=bool(body))
        return reply
