package api_test

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"math/rand"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

// A field belongs to an op if it changes the op's encoding, since other nodes see nothing else.
func TestEachOpListsItsFields(t *testing.T) {
	comments := opComments(t)
	require.Greater(t, len(comments), int(api.OpReclaim))
	for i, comment := range comments[1:] {
		op := api.Op(i + 1)
		lists := listsOf(comment)
		listed := slices.Concat([]string{"Identity"}, lists["fields"], lists["options"], lists["behalf"])
		if op.BySession() {
			listed = append(listed, "Session", "Seq", "Mark", "Seen")
		} else {
			listed = append(listed, "Nonce")
		}
		assert.ElementsMatch(t, encodedFields(op), listed, "the fields of %v", op)
		for _, name := range lists["result"] {
			_, isField := reflect.TypeFor[api.Result]().FieldByName(name)
			_, isMethod := reflect.TypeFor[*api.Result]().MethodByName(name)
			assert.True(t, isField || isMethod, "%v lists %s, which a Result does not have", op, name)
		}
	}
}

// opComments returns the comments of the ops, by number.
func opComments(t *testing.T) (comments []string) {
	file, err := parser.ParseFile(token.NewFileSet(), "op.go", nil, parser.ParseComments)
	require.NoError(t, err)
	ast.Inspect(file, func(n ast.Node) bool {
		if spec, ok := n.(*ast.ValueSpec); ok {
			if name := spec.Names[0].Name; name == "_" || strings.HasPrefix(name, "Op") {
				comments = append(comments, spec.Doc.Text())
			}
		}
		return true
	})
	return comments
}

// listsOf returns the indented lists of a comment, by their labels.
func listsOf(comment string) map[string][]string {
	lists, label := map[string][]string{}, ""
	for line := range strings.Lines(comment) {
		if !strings.HasPrefix(line, "\t") {
			continue
		}
		words := strings.Fields(strings.ReplaceAll(line, ",", ""))
		if !strings.HasPrefix(line, "\t ") {
			label, words = words[0], words[1:]
		}
		lists[label] = append(lists[label], words...)
	}
	return lists
}

// encodedFields sets all fields of a command, and returns those whose removal changes its encoding.
func encodedFields(op api.Op) (names []string) {
	random := rand.New(rand.NewSource(1))
	var full api.Command
	for _, field := range reflect.ValueOf(&full).Elem().Fields() {
		setNonzero(field, random)
	}
	full.Op = op
	full.Job = &api.JobReport{}
	full.Manual = &api.ManualHold{}
	full.Past = &api.Past{Clusters: []string{"a"}}
	for field := range reflect.TypeFor[api.Command]().Fields() {
		changes := func(behalf api.Behalf) bool {
			with := full
			with.Behalf = behalf
			without := with
			reflect.ValueOf(&without).Elem().FieldByIndex(field.Index).SetZero()
			return !bytes.Equal(api.AppendCommand(nil, &with), api.AppendCommand(nil, &without))
		}
		if field.Name != "Op" && (changes(api.BehalfNobody) || changes(api.BehalfAnother)) {
			names = append(names, field.Name)
		}
	}
	return names
}
