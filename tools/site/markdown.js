// Makes VitePress render plain Markdown as GitHub does, and adds language tabs.
import mermaid from 'mermaid';

const TABS = { sh: 'Shell', go: 'Go', python: 'Python', js: 'JavaScript' };
const NOT_HIGHLIGHTED = ['', 'caddyfile', 'haproxy', 'redis'];

// Narrower than Mermaid's defaults, so that the text stays legible in the page's column.
const DIAGRAMS = {
  fontFamily: 'Trebuchet MS, Arial, sans-serif',
  sequence: { width: 110, height: 50, actorMargin: 25, diagramMarginX: 10, mirrorActors: false },
  gantt: { useWidth: 620, fontSize: 14, sectionFontSize: 14, barHeight: 26, rightPadding: 20 },
};

// The themes' own colors are hard to read: lines cross labels, and bars have little contrast.
const colors = (actorLineColor, taskBkgColor, activeTaskBkgColor, critBkgColor) => ({
  actorLineColor,
  taskBkgColor,
  activeTaskBkgColor,
  critBkgColor,
});
const COLORS = {
  light: colors('#d4d4dc', '#d5d9fb', '#bfe8cc', '#fbcaca'),
  dark: colors('#4a4a55', '#2b2d42', '#1d5c36', '#8c2a2a'),
};

await mermaid.preload({
  types: ['flowchart', 'gantt', 'sequence', 'state'], // that a page can use
  themes: ['default', 'dark'],
});

// A README is its directory's index page.
export const withIndex = path => path.replace(/README\.md(?=#|$)/, 'index.md');

const slugify = heading =>
  heading.toLowerCase().replace(/[^\p{L}\p{N} _-]/gu, '').replaceAll(' ', '-');

function adaptTokens({ tokens }) {
  for (const token of tokens.flatMap(block => [block, ...(block.children ?? [])])) {
    if (token.type === 'code_block') token.type = 'fence'; // VitePress styles only fences
    if (token.type === 'fence' && NOT_HIGHLIGHTED.includes(token.info)) token.info = 'text';
    if (token.type === 'code_inline') token.attrSet('v-pre', ''); // Vue would evaluate {{ }}
    if (token.type === 'link_open' && !token.attrGet('href').includes(':')) {
      token.attrSet('href', withIndex(token.attrGet('href')));
    }
  }
}

// Turns adjacent code blocks in different languages into tabs. A shell command next to a single
// program is not a translation of it, so those two stay as they are.
function groupTabs({ tokens, Token }) {
  for (let start = 0; start < tokens.length; start++) {
    const run = [];
    const fits = token =>
      token?.type === 'fence' && TABS[token.info] && !run.some(tab => tab.info === token.info);
    while (fits(tokens[start + run.length])) run.push(tokens[start + run.length]);
    if (run.filter(tab => tab.info !== 'sh').length < 2) continue;
    for (const tab of run) tab.info += ` [${TABS[tab.info]}]`;
    const open = new Token('container_code-group_open', 'div', 1);
    const close = new Token('container_code-group_close', 'div', -1);
    tokens.splice(start, run.length, open, ...run, close);
  }
}

// Returns a diagram as two pictures, of which style.css shows one. A syntax error fails the build.
function diagram(source, escape) {
  const alt = escape(source.match(/accTitle: *(.*)/)?.[1] ?? 'Diagram');
  const picture = (mode, theme) => {
    const config = { ...DIAGRAMS, theme, themeVariables: COLORS[mode] };
    const { svg, width, height } = mermaid.renderSync(source, { config });
    const src = `data:image/svg+xml;base64,${Buffer.from(svg).toString('base64')}`;
    const legible = Math.round(width * 0.55);
    const size = `width="${width}" height="${height}" style="min-width: ${legible}px"`;
    return `<img class="in-${mode}" alt="${alt}" ${size} src="${src}">`;
  };
  const pictures = picture('light', 'default') + picture('dark', 'dark');
  return `<div class="diagram" tabindex="0">${pictures}</div>\n`;
}

export const markdown = {
  anchor: { slugify },
  // GitHub does not have these extensions, so their syntax is ordinary text.
  attrs: false,
  include: false,
  snippet: false,
  toc: false,
  config(md) {
    md.core.ruler.push('adapt', adaptTokens);
    md.core.ruler.push('tabs', groupTabs);
    const fence = md.renderer.rules.fence;
    md.renderer.rules.fence = (tokens, i, ...rest) =>
      tokens[i].info === 'mermaid'
        ? diagram(tokens[i].content, md.utils.escapeHtml)
        : fence(tokens, i, ...rest);
  },
};
