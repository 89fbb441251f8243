package rules

import (
	"fmt"
	"io"
	"os"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/lockd-io/lockd/internal/testing/golden"
	"github.com/lockd-io/lockd/internal/testing/require"
)

func TestStableChartValues(t *testing.T) {
	text, err := os.ReadFile("packaging/helm/lockd/values.yaml")
	require.NoError(t, err)
	var values map[string]any
	require.NoError(t, yaml.Unmarshal(text, &values))
	golden.Names(t, "chart", func(w io.Writer) { printKeys(w, "", values) })
}

func printKeys(w io.Writer, prefix string, values map[string]any) {
	for key, value := range values {
		fmt.Fprintln(w, prefix+key)
		if inner, ok := value.(map[string]any); ok {
			printKeys(w, prefix+key+".", inner)
		}
	}
}
