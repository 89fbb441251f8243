// Package ui embeds the dashboard's files, which are served as they are, without a build step.
// index.html is the page, app.js is its entry point, and rows.js explains how to add a column.
package ui

import (
	"embed"
	"path"
)

//go:embed *.html *.css *.js *.svg
var files embed.FS

// File returns a file and its content type. The name "" selects the page.
func File(name string) (body []byte, kind string, found bool) {
	if name == "" {
		name = "index.html"
	}
	kind = map[string]string{
		".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8",
		".svg": "image/svg+xml",
	}[path.Ext(name)]
	body, err := files.ReadFile(name)
	return body, kind, err == nil
}
