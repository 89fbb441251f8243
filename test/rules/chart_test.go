package rules

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/golden"
)

// A schema has the parts of a JSON schema that lead to keys.
type schema struct {
	Ref                     string `json:"$ref"`
	Properties, Definitions map[string]schema
	Items                   *schema
	AdditionalProperties    json.RawMessage // a schema or a boolean
}

func TestStableChartValues(t *testing.T) {
	t.Chdir(treeRoot)
	text, err := os.ReadFile("packaging/helm/lockd/values.schema.json")
	require.NoError(t, err)
	var root schema
	require.NoError(t, json.Unmarshal(text, &root))
	golden.Names(t, "chart", func(w io.Writer) { root.printKeys(w, "", root.Definitions) })
}

func (s schema) printKeys(w io.Writer, prefix string, definitions map[string]schema) {
	if s.Ref != "" {
		definitions[path.Base(s.Ref)].printKeys(w, prefix, definitions)
	}
	for key, property := range s.Properties {
		fmt.Fprintln(w, prefix+key)
		property.printKeys(w, prefix+key+".", definitions)
	}
	if s.Items != nil {
		s.Items.printKeys(w, prefix, definitions)
	}
	var others schema
	if json.Unmarshal(s.AdditionalProperties, &others) == nil {
		others.printKeys(w, prefix+"*.", definitions)
	}
}
