// Moves the code of `web-login` from the URL's fragment to the form. The user submits the form, so that a link
// preview cannot use up the code, and a foreign page cannot sign the browser in.
function fillCode() {
  if (!location.hash) return;
  document.querySelector("[name=code]").value = location.hash.slice(1);
  history.replaceState(null, "", location.pathname + location.search);
}

fillCode();
addEventListener("hashchange", fillCode);
