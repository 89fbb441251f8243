// The login dialog, shown on request and when the node requires an auth token.
import { authToken } from './api.js';
import { find, text } from './dom.js';

/**
 * askAuthToken shows the reason, and calls then once the user has entered an auth token or has
 * canceled. Canceling forgets a rejected auth token, with which not even public locks are shown.
 */
export function askAuthToken(why, then) {
  const dialog = find('#login');
  const field = find('#auth-token');
  const finish = (change) => (event) => {
    event.preventDefault();
    change();
    field.value = '';
    dialog.close();
    then();
  };
  text(find('.error', dialog), why);
  find('form', dialog).onsubmit = finish(() => authToken.set(field.value.trim()));
  dialog.oncancel = finish(authToken.forget);
  find('.no', dialog).onclick = finish(authToken.forget);
  if (!dialog.open) dialog.showModal();
  field.focus();
}
