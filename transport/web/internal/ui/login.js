// The login dialog, shown on request and when the node requires an auth token.
import { authToken } from './api.js';
import { find, text } from './dom.js';

/**
 * askAuthToken shows the reason, and calls then(entered) once the user has entered an auth token or
 * has canceled. Canceling forgets a rejected auth token, with which not even public locks are shown.
 */
export function askAuthToken(why, then) {
  const dialog = find('#login');
  const field = find('#auth-token');
  const finish = (entered) => (event) => {
    event.preventDefault();
    if (entered) authToken.set(field.value.trim());
    else authToken.forget();
    field.value = '';
    dialog.close();
    then(entered);
  };
  const rejected = authToken.given(); // otherwise the user has done nothing wrong
  text(find('.error', dialog), rejected ? why : '');
  text(find('.why', dialog), rejected ? '' : why);
  find('form', dialog).onsubmit = finish(true);
  dialog.oncancel = finish(false);
  find('.no', dialog).onclick = finish(false);
  if (!dialog.open) dialog.showModal();
  field.focus();
}
