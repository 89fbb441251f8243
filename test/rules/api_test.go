package rules

import (
	"flag"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/golden"
)

var adapters = flag.Bool("adapters", false, "let TestStableGoAPI check the adapters' modules too, which compiles them")

// TestStableGoAPI lists the stable packages as the Go project lists its own, one feature to a line.
// An incompatible change removes a line, and a compatible one only adds some.
func TestStableGoAPI(t *testing.T) {
	t.Chdir(treeRoot)
	sources(t) // so that go test's cache notices a change
	stable, _ := listedPackages(t)
	var own []string
	for _, dir := range stable {
		if _, err := os.Stat(dir + "/go.mod"); err != nil {
			own = append(own, dir)
		} else if *adapters {
			golden.Names(t, "go-"+path.Base(dir), func(w io.Writer) { printAPI(t, w, dir, dir) })
		}
	}
	golden.Names(t, "go", func(w io.Writer) { printAPI(t, w, ".", own...) })
}

// printAPI prints the features of some packages of one module.
func printAPI(t *testing.T, w io.Writer, moduleDir string, dirs ...string) {
	list := exec.Command("go", "list", "-C", moduleDir, "-export", "-f={{.ImportPath}} {{.Export}}")
	for _, dir := range dirs {
		list.Args = append(list.Args, module+"/"+dir)
	}
	list.Stderr = os.Stderr
	exports, err := list.Output()
	require.NoError(t, err)
	for line := range strings.Lines(string(exports)) {
		name, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		open := func(string) (io.ReadCloser, error) { return os.Open(file) }
		fset := token.NewFileSet()
		pkg, err := importer.ForCompiler(fset, "gc", open).Import(name)
		require.NoError(t, err)
		for _, name := range pkg.Scope().Names() {
			if token.IsExported(name) {
				apiPrinter{t, w, fset, pkg}.object(pkg.Scope().Lookup(name))
			}
		}
	}
}

type apiPrinter struct {
	t    *testing.T
	w    io.Writer
	fset *token.FileSet
	pkg  *types.Package
}

func (p apiPrinter) print(name string, feature ...any) {
	fmt.Fprintln(p.w, append([]any{strings.TrimPrefix(p.pkg.Path(), module+"/") + "." + name}, feature...)...)
}

func (p apiPrinter) object(object types.Object) {
	if p.isExperimental(object) {
		return
	}
	switch object := object.(type) {
	case *types.Const:
		p.print(object.Name(), "const", p.text(object.Type()), "=", object.Val().ExactString())
	case *types.Var:
		p.print(object.Name(), "var", p.text(object.Type()))
	case *types.Func:
		p.print(object.Name(), p.text(object.Type()))
	case *types.TypeName:
		if object.IsAlias() {
			p.print(object.Name(), "type =", p.text(types.Unalias(object.Type())))
		}
		p.namedType(object.Name(), object.Type())
	}
}

func (p apiPrinter) namedType(name string, typ types.Type) {
	if generic, ok := typ.(*types.Named); ok && generic.TypeParams().Len() > 0 {
		p.print(name, "type", p.typeParameters(generic.TypeParams()))
	}
	switch underlying := typ.Underlying().(type) {
	case *types.Struct:
		p.print(name, "type struct")
		p.fields(name, underlying)
		if types.Comparable(typ) {
			p.print(name, "is comparable")
		}
	case *types.Interface:
		p.print(name, "type interface", methodsToImplement(underlying))
	default:
		p.print(name, "type", p.text(underlying))
	}
	for prefix, receiver := range map[string]types.Type{"method": typ, "pointer method": types.NewPointer(typ)} {
		for method := range types.NewMethodSet(receiver).Methods() {
			onValue := types.NewMethodSet(typ).Lookup(method.Obj().Pkg(), method.Obj().Name()) != nil
			if method.Obj().Exported() && (receiver == typ || !onValue) && !p.isExperimental(method.Obj()) {
				p.print(name+"."+method.Obj().Name(), prefix, strings.TrimPrefix(p.text(method.Type()), "func"))
			}
		}
	}
}

// fields includes those of embedded structs.
func (p apiPrinter) fields(name string, s *types.Struct) {
	for field := range s.Fields() {
		if p.isExperimental(field) {
			continue
		}
		if field.Exported() {
			p.print(name+"."+field.Name(), "field", p.text(field.Type()))
		}
		typ := field.Type()
		if pointer, ok := typ.(*types.Pointer); ok {
			typ = pointer.Elem()
		}
		if inner, ok := typ.Underlying().(*types.Struct); ok && field.Embedded() {
			p.fields(name, inner)
		}
	}
}

// methodsToImplement puts an interface's methods on one line, because a new one breaks its
// implementations. That does not apply if only lockd can implement it.
func methodsToImplement(i *types.Interface) string {
	var names []string
	for method := range i.Methods() {
		if !method.Exported() {
			return "with unexported methods"
		}
		names = append(names, method.Name())
	}
	return "{" + strings.Join(names, ", ") + "}"
}

// text formats a type without the names of parameters, on which no caller depends.
func (p apiPrinter) text(typ types.Type) string {
	signature, ok := typ.(*types.Signature)
	if !ok {
		return types.TypeString(typ, func(other *types.Package) string {
			if other == p.pkg {
				return ""
			}
			return strings.TrimPrefix(other.Path(), module+"/")
		})
	}
	text := "func" + p.typeParameters(signature.TypeParams()) + p.tuple(signature.Params(), signature.Variadic())
	if signature.Results().Len() > 0 {
		text += " " + p.tuple(signature.Results(), false)
	}
	return text
}

func (p apiPrinter) tuple(tuple *types.Tuple, variadic bool) string {
	var all []string
	for v := range tuple.Variables() {
		all = append(all, p.text(v.Type()))
	}
	if variadic {
		all[len(all)-1] = "..." + strings.TrimPrefix(all[len(all)-1], "[]")
	}
	return "(" + strings.Join(all, ", ") + ")"
}

func (p apiPrinter) typeParameters(list *types.TypeParamList) string {
	if list.Len() == 0 {
		return ""
	}
	var all []string
	for parameter := range list.TypeParams() {
		all = append(all, parameter.String()+" "+p.text(parameter.Constraint()))
	}
	return "[" + strings.Join(all, ", ") + "]"
}
