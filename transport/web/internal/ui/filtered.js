// What the page says when the policy hides some names from the viewer. may is the page's field.
import { find, text } from './dom.js';

const viewer = (may) => may.who || 'an anonymous viewer';

/** showFiltered says whether the page is filtered, and for whom. */
export function showFiltered(may) {
  const notice = find('#filtered');
  notice.hidden = may.all;
  text(notice, may.all ? '' : `Filtered view: it names only the locks and jobs that ${viewer(may)} may read.`);
}

/** whenEmpty returns what to show for an empty list. Only a viewer who sees all can be told none. */
export const whenEmpty = (may, none) => (may.all ? none : `Nothing that ${viewer(may)} may read.`);
