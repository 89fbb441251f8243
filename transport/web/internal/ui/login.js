// The login dialog, shown when the node requires a token.
import { token } from './api.js';
import { find, text } from './dom.js';

/** askToken shows the reason, and calls then once the user has entered a token. */
export function askToken(why, then) {
  const dialog = find('#login');
  const field = find('#token');
  text(find('.error', dialog), why);
  dialog.addEventListener('cancel', (event) => event.preventDefault(), { once: true });
  find('form', dialog).onsubmit = (event) => {
    event.preventDefault();
    token.set(field.value.trim());
    field.value = '';
    dialog.close();
    then();
  };
  if (!dialog.open) dialog.showModal();
  field.focus();
}
