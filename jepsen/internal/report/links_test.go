package report

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestURLsAreLinks(t *testing.T) {
	var html strings.Builder
	require.NoError(t, page.ExecuteTemplate(&html, "linked", "<b> (see https://example.com/a#b)."))
	require.Equal(t, `&lt;b&gt; (see <a href="https://example.com/a#b">https://example.com/a#b</a>).`, html.String())
}
