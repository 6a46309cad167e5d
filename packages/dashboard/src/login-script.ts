import { tokenLengthMax } from '@kimberlite/base';

/** The part of the page's script that asks for a token and sends it. The token lasts until the tab is closed. */
export const loginScript = `
const tokenKey = 'kimberlite-token';

/** A browser may forbid storage. The token then lasts until the page is reloaded. */
function withStorage(use) {
  try {
    return use(sessionStorage);
  } catch {
    return null;
  }
}

let token = withStorage((storage) => storage.getItem(tokenKey));

function setToken(value) {
  token = value;
  withStorage((storage) => value === null ? storage.removeItem(tokenKey) : storage.setItem(tokenKey, value));
}

/** A node that is migrating to TLS advertises http:// for a port that accepts both. */
function fetchStatus(adminUrl) {
  const url = new URL(adminUrl + '/status');
  if (location.protocol === 'https:') url.protocol = 'https:';
  const headers = token === null ? {} : { authorization: 'Bearer ' + token };
  return fetch(url, { headers, redirect: token === null ? 'follow' : 'error', signal: AbortSignal.timeout(timeoutMs), cache: 'no-store' });
}

/** Resolves when the user has entered a token. The page sends no requests until then. */
function askForToken(reason) {
  const form = byId('login'), field = byId('token');
  if (token === null) tell('wait', 'This cluster requires a token.' + (isSecureContext ? '' : ' This page would send it in plain text; open it with https:// instead.'));
  else tell('bad', 'The token was refused: ' + reason + '.');
  setToken(null);
  form.hidden = false;
  byId('status').hidden = true;
  field.focus();
  return new Promise((resolve) => {
    form.onsubmit = (event) => {
      event.preventDefault();
      const entered = field.value.trim();
      field.value = '';
      if (!/^[!-~]{1,${tokenLengthMax}}$/.test(entered)) return tell('bad', 'That is not a token. Paste only the output of kimberlite token create.');
      setToken(entered);
      form.hidden = true;
      byId('status').hidden = false;
      tell('', 'Loading status…');
      resolve();
    };
  });
}

function signOut() {
  setToken(null);
  location.reload();
}
`;
