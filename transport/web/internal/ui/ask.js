// The confirmation dialog.
import { find, text } from './dom.js';

/** ask calls act if the user confirms. If act throws, the dialog stays open and shows the error. */
export function ask({ title, explanation, yes, act }) {
  const dialog = find('#ask');
  const [button, error] = [find('.yes', dialog), find('.error', dialog)];
  text(find('h2', dialog), title);
  text(find('#ask-text'), explanation);
  text(button, yes);
  text(error, '');
  button.disabled = false;
  find('.no', dialog).onclick = () => dialog.close();
  button.onclick = async () => {
    button.disabled = true;
    text(error, '');
    try {
      await act();
      dialog.close();
    } catch (reason) {
      text(error, reason.message);
      button.disabled = false;
    }
  };
  dialog.showModal(); // the browser restores the focus on close
}
