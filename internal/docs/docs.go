// Package docs says where a user finds the page that a message cites.
package docs

// At is the address of the repository's files. A message or a help text cites a page as
// At + "docs/PAGE.md#HEADING". A test in test/rules enforces that.
//
// It is a URL, because a message can come from another host, or from a program that embeds lockd
// and installs no pages. Archives and packages have each page under the same relative path. It
// names no version, because a build between releases has no tag.
const At = "https://github.com/lockd-io/lockd/blob/main/"
