// The login dialog, shown when the node requires an auth token.
import { authToken } from './api.js';
import { find, text } from './dom.js';

/** askAuthToken shows the reason, and calls then once the user has entered an auth token. */
export function askAuthToken(why, then) {
  const dialog = find('#login');
  const field = find('#auth-token');
  text(find('.error', dialog), why);
  dialog.addEventListener('cancel', (event) => event.preventDefault(), { once: true });
  find('form', dialog).onsubmit = (event) => {
    event.preventDefault();
    authToken.set(field.value.trim());
    field.value = '';
    dialog.close();
    then();
  };
  if (!dialog.open) dialog.showModal();
  field.focus();
}
