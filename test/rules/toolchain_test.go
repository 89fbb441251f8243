package rules

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// specified lists, by package, the functions whose results are the same in every version of Go.
// Many others are not: strconv.Quote, %q and strings.ToLower use the Unicode tables of the
// toolchain, and an unstable sort can reorder equal elements. "*" is the whole package.
var specified = map[string]string{
	"cmp": "*", "crypto/sha256": "*", "encoding/binary": "*", "encoding/hex": "*", "hash": "*", "hash/crc32": "*",
	"io": "*", "math/bits": "*", "unicode/utf8": "*", "github.com/google/btree": "*",

	"container/heap": "*",      // only the minimum of a total order is read
	"errors":         "New",    // an error is no outcome
	"fmt":            "Errorf", // likewise
	"slices": "AppendSeq Backward BinarySearch BinarySearchFunc Clone Compact Concat Contains ContainsFunc Delete " +
		"DeleteFunc Equal Grow IndexFunc Insert IsSorted Reverse SortStableFunc",
	"strconv": "AppendInt AppendUint FormatInt FormatUint Itoa QuoteToASCII",
	"strings": "Clone Contains Cut CutPrefix HasPrefix IndexAny IndexByte LastIndexByte ReplaceAll Trim TrimPrefix",
}

// harmlessCalls lists the other calls, and why the version cannot matter.
var harmlessCalls = map[string]string{
	"(*fsm.State).endPiece calls slices.SortFunc":          "turns are distinct",
	"(*fsm.State).reserve calls slices.Sort":               "equal strings cannot be told apart",
	"(*fsm.window).kept calls slices.SortFunc":             "sequence numbers are distinct",
	"(*fsm/keyspace.data).walkAt calls slices.SortFunc":    "keys are distinct",
	"(fsm/internal/quota.Excess).String calls fmt.Sprintf": "it has only %s and %d",
}

// TestMachineIgnoresTheToolchain checks what Apply and snapshots can call. The nodes of one cluster
// can be built with different versions of Go, above all if they are embedded.
func TestMachineIgnoresTheToolchain(t *testing.T) {
	t.Chdir(treeRoot)
	files, info := checkedMachine(t)
	g := newCallGraph(files, info)
	roots := []string{"(*" + module + "/fsm.State).Apply", "(*" + module + "/fsm.View).WriteTo"}
	for _, root := range roots {
		require.Contains(t, g.uses, root)
	}
	for _, caller := range g.reachable(roots) {
		for _, callee := range g.uses[caller] {
			if callee.Pkg() == nil || strings.HasPrefix(callee.Pkg().Path(), module) {
				continue
			}
			names := strings.Fields(specified[callee.Pkg().Path()])
			call := strings.ReplaceAll(caller, module+"/", "") + " calls " + callee.Pkg().Path() + "." + callee.Name()
			if !slices.Contains(names, "*") && !slices.Contains(names, callee.Name()) && harmlessCalls[call] == "" {
				t.Errorf("%s: list it as specified if no version of Go can change its result", call)
			}
		}
	}
}

// A callGraph has the functions that each declaration of fsm mentions, by its full name.
type callGraph struct {
	uses    map[string][]*types.Func
	methods map[string][]string // the full names of the methods with each name
}

// variables is the key for all package variables, which any function might use.
const variables = "a package variable"

func newCallGraph(files []*source, info *types.Info) *callGraph {
	g := &callGraph{uses: map[string][]*types.Func{}, methods: map[string][]string{}}
	for _, f := range files {
		for _, d := range f.ast.Decls {
			name := variables
			if fn, ok := d.(*ast.FuncDecl); ok {
				name = info.Defs[fn.Name].(*types.Func).FullName()
				if fn.Recv != nil {
					g.methods[fn.Name.Name] = append(g.methods[fn.Name.Name], name)
				}
			}
			for n := range ast.Preorder(d) {
				if id, ok := n.(*ast.Ident); ok {
					if used, ok := info.Uses[id].(*types.Func); ok {
						g.uses[name] = append(g.uses[name], used.Origin())
					}
				}
			}
		}
	}
	return g
}

// reachable returns the functions that the roots can call. A method of an interface stands for all
// methods of that name.
func (g *callGraph) reachable(roots []string) []string {
	all := append(slices.Clone(roots), variables)
	for i := 0; i < len(all); i++ {
		for _, callee := range g.uses[all[i]] {
			names := []string{callee.FullName()}
			if receiver := callee.Signature().Recv(); receiver != nil && types.IsInterface(receiver.Type()) {
				names = g.methods[callee.Name()]
			}
			for _, name := range names {
				if !slices.Contains(all, name) {
					all = append(all, name)
				}
			}
		}
	}
	return all
}
