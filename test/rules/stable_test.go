package rules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/markdown"
)

// listedPackages returns the packages in the reference. The experimental ones are not stable.
func listedPackages(t *testing.T) (stable, unstable []string) {
	t.Helper()
	page := markdown.Read(t, packagesPage)
	firstColumn := func(table markdown.Table) (dirs []string) {
		for _, row := range table.Rows {
			for _, name := range regexp.MustCompile("`([a-z/.]+)`").FindAllStringSubmatch(row[0], -1) {
				dirs = append(dirs, name[1])
			}
		}
		return dirs
	}
	stable = firstColumn(page.Table("package", "use it to"))
	experimental := firstColumn(page.Table("package", "try it to"))
	return stable, append(experimental, firstColumn(page.Table("package", "contains"))...)
}

// Every package that other modules can import is either promised or not.
func TestPackagesAreListed(t *testing.T) {
	t.Chdir(treeRoot)
	stable, unstable := listedPackages(t)
	listed := slices.Concat(stable, unstable)
	var trees []string
	for _, pattern := range unstable {
		if root, ok := strings.CutSuffix(pattern, "/..."); ok {
			trees = append(trees, root)
		}
	}
	for _, f := range sources(t) {
		importable := !f.test && f.ast.Name.Name != "main" && !slices.Contains(strings.Split(f.dir, "/"), "internal")
		if importable && !slices.Contains(listed, f.dir) && !under(f.dir, trees) {
			t.Errorf("%s can be imported: want it in one of the tables of docs/reference/go-packages.md", f.dir)
			listed = append(listed, f.dir)
		}
	}
}

// passedAlong lists the unstable types that stable declarations may name. An application hands them
// from one lockd package to another, or else uses an API that is documented as unstable.
var passedAlong = []string{
	"admin.Node", "backend.Backend", "host.Extension", "host.Host", "lasting.Fleet", "transport.Port",
}

// If a stable declaration mentioned another type of lockd's, a permitted change to that type could
// break applications.
func TestStableAPIMentionsOnlyStableTypes(t *testing.T) {
	t.Chdir(treeRoot)
	stable, _ := listedPackages(t)
	for _, dir := range stable {
		paths, err := filepath.Glob(dir + "/*.go") // sources omits the adapters, which are modules
		require.NoError(t, err)
		require.NotEmpty(t, paths, "want Go files in the stable package "+dir)
		api := apiWalker{t: t, stable: stable, fset: token.NewFileSet(), reached: map[string]bool{}}
		var files []*ast.File
		for _, p := range paths {
			if !strings.HasSuffix(p, "_test.go") {
				file, err := parser.ParseFile(api.fset, p, nil, parser.ParseComments|parser.SkipObjectResolution)
				require.NoError(t, err)
				files = append(files, file)
			}
		}
		api.walk(files)
	}
}

// An apiWalker visits the declarations of one package that its users can reach.
type apiWalker struct {
	t      *testing.T
	stable []string
	fset   *token.FileSet
	// reached has the unexported names that visited declarations mention, such as embedded types.
	reached  map[string]bool
	unstable []string // the names under which the current file imports unstable packages
	leaks    map[token.Pos]string
}

func (w *apiWalker) walk(files []*ast.File) {
	w.leaks = map[token.Pos]string{}
	for known := -1; known < len(w.reached); {
		known = len(w.reached)
		for _, file := range files {
			w.file(file)
		}
	}
	for at, name := range w.leaks {
		if !slices.Contains(passedAlong, name) {
			w.t.Errorf("%s: want only stable types in a stable declaration, got %s", w.fset.Position(at), name)
		}
	}
}

func (w *apiWalker) isVisible(name *ast.Ident) bool { return name.IsExported() || w.reached[name.Name] }

func (w *apiWalker) file(file *ast.File) {
	w.unstable = nil
	for _, imported := range file.Imports {
		dir, own := strings.CutPrefix(strings.Trim(imported.Path.Value, `"`), module+"/")
		if !own || slices.Contains(w.stable, dir) {
			continue
		}
		name := path.Base(dir)
		if imported.Name != nil {
			name = imported.Name.Name
		}
		w.unstable = append(w.unstable, name)
	}
	ast.Inspect(file, func(n ast.Node) bool {
		if isMarked(n) {
			return false
		}
		switch n := n.(type) {
		case *ast.FuncDecl:
			if n.Name.IsExported() && (n.Recv == nil || w.isVisible(receiverType(n))) {
				w.mention(n.Type)
			}
		case *ast.TypeSpec:
			if w.isVisible(n.Name) {
				w.mention(n.Type)
			}
		case *ast.ValueSpec:
			w.value(n)
		default:
			return true
		}
		return false
	})
}

// value visits a constant or a variable. Without a type of its own it has its value's, which
// for a sentinel error is error.
func (w *apiWalker) value(v *ast.ValueSpec) {
	if !slices.ContainsFunc(v.Names, (*ast.Ident).IsExported) || strings.HasPrefix(v.Names[0].Name, "Err") {
		return
	}
	if v.Type != nil {
		w.mention(v.Type)
		return
	}
	for _, value := range v.Values {
		w.mention(value)
	}
}

// mention visits a type, without its unexported and experimental fields.
func (w *apiWalker) mention(typ ast.Expr) {
	ast.Inspect(typ, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.StructType:
			for _, field := range n.Fields.List {
				visible := len(field.Names) == 0 || slices.ContainsFunc(field.Names, (*ast.Ident).IsExported)
				if visible && !isMarked(field) {
					w.mention(field.Type)
				}
			}
		case *ast.Field: // a parameter, a result or an interface's method
			w.mention(n.Type)
		case *ast.SelectorExpr:
			if in, ok := n.X.(*ast.Ident); ok && slices.Contains(w.unstable, in.Name) {
				w.leaks[n.Pos()] = in.Name + "." + n.Sel.Name
			}
		case *ast.Ident:
			w.reached[n.Name] = true
		default:
			return true
		}
		return false
	})
}

// receiverType returns the name of a method's type.
func receiverType(method *ast.FuncDecl) *ast.Ident {
	for n := range ast.Preorder(method.Recv.List[0].Type) {
		if name, ok := n.(*ast.Ident); ok {
			return name
		}
	}
	return nil
}
