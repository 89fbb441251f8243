// The default theme, in which a click on a language's tab selects that language in the whole page.
import theme from 'vitepress/theme';
import './style.css';

function selectEverywhere({ target, isTrusted }) {
  if (!isTrusted || !target.matches('.vp-code-group label')) return;
  const top = target.getBoundingClientRect().top;
  for (const tab of document.querySelectorAll('.vp-code-group label')) {
    if (tab.textContent === target.textContent) tab.control.click();
  }
  window.scrollBy(0, target.getBoundingClientRect().top - top); // blocks above it changed height
}

if (!import.meta.env.SSR) window.addEventListener('click', selectEverywhere);

export default theme;
