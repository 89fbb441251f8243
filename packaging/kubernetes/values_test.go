package kubernetes

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"github.com/lockd-io/lockd/test/kit/markdown"
)

const (
	chart  = "../helm/lockd"
	alerts = "../monitoring/alerts.yaml"
)

// A chart cannot read a file outside its directory, so it has a copy.
func TestChartHasTheAlerts(t *testing.T) {
	if !bytes.Equal(file(t, chart+"/files/alerts.yaml"), file(t, alerts)) {
		t.Error("the chart's alerts differ: run cp packaging/monitoring/alerts.yaml packaging/helm/lockd/files")
	}
}

type schema struct {
	Ref         string `json:"$ref"`
	Properties  map[string]schema
	Definitions map[string]schema
}

// The README, values.yaml and the schema have the same values. The README's defaults are right.
func TestValuesAreDocumented(t *testing.T) {
	var root schema
	require.NoError(t, json.Unmarshal(file(t, chart+"/values.schema.json"), &root))
	delete(root.Properties, "enabled") // a parent chart's
	var values map[string]any
	require.NoError(t, yaml.Unmarshal(file(t, chart+"/values.yaml"), &values))
	documented := make(map[string]string)
	for _, row := range markdown.Read(t, chart+"/README.md").Rows("value", "default", "meaning") {
		require.NotContains(t, row, "", "want a default and a meaning")
		documented[strings.Trim(row[0], "`")] = strings.Trim(row[1], "`")
	}

	var check func(prefix string, s schema, values map[string]any)
	check = func(prefix string, s schema, values map[string]any) {
		if s.Ref == "#/definitions/storage" {
			s = root.Definitions["storage"]
		}
		for name := range s.Properties {
			if _, has := values[name]; !has {
				t.Errorf("%s%s is only in the schema; want it in values.yaml", prefix, name)
			}
		}
		for name, value := range values {
			path := prefix + name
			property, known := s.Properties[name]
			text, hasRow := documented[path]
			delete(documented, path)
			var stated any
			require.NoError(t, yaml.Unmarshal([]byte(text), &stated), path)
			switch group, _ := value.(map[string]any); {
			case !known:
				t.Errorf("%s is not in the schema; want every value there", path)
			case !hasRow && len(group) > 0:
				check(path+".", property, group)
			case !hasRow:
				t.Errorf("%s is not in the README; want a row", path)
			case text != "see values.yaml" && !reflect.DeepEqual(stated, value):
				t.Errorf("%s: the README has the default %s; want %v", path, text, value)
			}
		}
	}
	check("", root, values)
	for path := range documented {
		t.Errorf("%s is only in the README; want it in values.yaml", path)
	}
}
