package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestEquivalentMutantsQuoteTheSource(t *testing.T) {
	all, err := loadEquivalents()
	require.NoError(t, err)
	require.NotEmpty(t, all)
	for file, entries := range all {
		text, err := os.ReadFile(filepath.Join("../..", file))
		require.NoError(t, err)
		lines := map[string]int{}
		for line := range strings.Lines(string(text)) {
			lines[strings.TrimSpace(line)]++
		}
		for _, e := range entries {
			assert.Equal(t, 1, lines[e.Line], "update equivalent.yaml: occurrences in %s of the line %q", file, e.Line)
		}
	}
}
