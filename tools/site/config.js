// VitePress's configuration. `build` copies it into the directory of the pages.
import { existsSync, readFileSync } from 'node:fs';
import { posix, resolve } from 'node:path';
import { markdown, withIndex } from './markdown.js';

const CONTENTS = 'docs/README.md';

const read = page => readFileSync(resolve(import.meta.dirname, '..', page), 'utf8');

// Returns a group for each heading of the table of contents, with the pages that are linked under
// it. A page appears once: at its first link in a list, or else at its first link in prose.
function navigation() {
  const groups = [];
  const links = [];
  for (const block of read(CONTENTS).split(/\n(?=[-#|] |#|\n)/)) {
    const heading = block.match(/^#+ (.*)/);
    if (heading) groups.push({ text: heading[1], collapsed: groups.length > 2, items: [] });
    for (const [, target] of block.matchAll(/\]\(([^():#]+\.md)[#)]/g)) {
      const page = posix.join(posix.dirname(CONTENTS), target);
      links.push({ page, group: groups.at(-1), listed: block.startsWith('- ') });
    }
  }
  for (const link of links) {
    const all = links.filter(other => other.page === link.page);
    if (link !== (all.find(other => other.listed) ?? all[0])) continue;
    const title = read(link.page).match(/^# (.*)/m)[1].replaceAll('`', '');
    link.group.items.push({ text: title, link: `/${withIndex(link.page)}` });
  }
  return groups.filter(group => group.items.length > 0);
}

const sidebar = navigation();

// Returns a problem for each page in docs that the navigation lacks.
function unlisted({ pages }) {
  const listed = sidebar.flatMap(group => group.items).map(item => item.link);
  return pages
    .filter(page => page.startsWith('docs/') && page !== CONTENTS)
    .filter(page => !listed.includes(`/${withIndex(page)}`))
    .map(page => `${page}: not linked from ${CONTENTS}`);
}

// Returns a problem for each link to a missing page or heading. It reads the finished HTML, because
// VitePress does not check anchors.
function brokenLinks({ pages, outDir }) {
  const origin = 'https://site.invalid';
  const problems = [];
  const fileOf = url => resolve(outDir, `.${url.pathname.replace(/\/$/, '/index.html')}`);
  for (const page of pages) {
    const base = new URL(withIndex(page).replace(/md$/, 'html'), origin);
    const [content] = readFileSync(fileOf(base), 'utf8').match(/<main.*<\/main>/s);
    for (const [, href] of content.matchAll(/<a [^>]*?href="([^"]*)"/g)) {
      const url = new URL(href, base);
      if (url.origin !== origin) continue;
      const id = url.hash && ` id="${decodeURIComponent(url.hash.slice(1))}"`;
      if (!existsSync(fileOf(url)) || (id && !readFileSync(fileOf(url)).includes(id))) {
        problems.push(`${page}: broken link to ${href}`);
      }
    }
  }
  return problems;
}

export default {
  title: 'lockd',
  description: 'A distributed lock service',
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  rewrites: withIndex,
  markdown,
  vite: { build: { chunkSizeWarningLimit: 2000 } }, // kB; the search index is one chunk
  themeConfig: {
    sidebar,
    outline: [2, 3],
    externalLinkIcon: true,
    nav: [
      { text: 'All pages', link: '/docs/', activeMatch: '/docs/$' },
      { text: 'GitHub', link: 'https://github.com/lockd-io/lockd' },
    ],
    search: {
      provider: 'local',
      options: {
        detailedView: true,
        miniSearch: {
          searchOptions: {
            combineWith: 'AND',
            fuzzy: false, // "stuck" would find "stack"
            // A whole page on the subject comes first, and pages for contributors come last. The
            // browser runs this function, so it cannot use this file's names.
            boostDocument: (id, term, { titles }) =>
              /internals|ARCHITECTURE|CONTRIBUTING|PROTOCOL/.test(id) ? 0.3 : titles.length > 0 ? 1 : 2,
          },
        },
      },
    },
  },
  buildEnd(site) {
    const problems = [...unlisted(site), ...brokenLinks(site)];
    if (problems.length === 0) return;
    console.error(problems.join('\n'));
    process.exit(1);
  },
};
