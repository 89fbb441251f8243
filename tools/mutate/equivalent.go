package main

import (
	_ "embed"

	"go.yaml.in/yaml/v3"
)

//go:embed equivalent.yaml
var equivalentYAML []byte

// equivalents lists the mutants that cannot change behavior, by file.
type equivalents map[string][]struct{ Line, Operator, Reason string }

func loadEquivalents() (all equivalents, err error) {
	err = yaml.Unmarshal(equivalentYAML, &all)
	return all, err
}

// reason returns why no test can detect m, or "" if it is not listed.
func (all equivalents) reason(m *mutant) string {
	for _, e := range all[m.File] {
		if e.Line == m.source && e.Operator == m.New {
			return e.Reason
		}
	}
	return ""
}
