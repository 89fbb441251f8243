package overlay

import (
	"bytes"
	"context"
	"fmt"
	"go/ast"
	"maps"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// An Edit replaces the bytes from Start to End of a file.
type Edit struct {
	File       string // slash-separated, relative to the module root
	Start, End int
	New        string
}

// A Mutant is a set of edits that are applied together.
type Mutant []Edit

// Schemata builds one program that contains many mutants ("mutant schemata": Untch, Offutt and
// Harrold, 1993). A function has a copy for each mutant of its body, and starts with a switch that
// calls the copy of the selected mutant. Without a selection, the program behaves like the
// original.
type Schemata struct {
	// Invalid has the compiler error of each mutant that Build has left out, by index.
	Invalid map[int]string

	root, dir string
	mutants   []Mutant
	files     map[string]*source
}

// NewSchemata combines mutants of the module at root, which must be an absolute path. It keeps
// temporary files in dir.
func NewSchemata(root, dir string, mutants []Mutant) (*Schemata, error) {
	s := &Schemata{Invalid: map[int]string{}, root: root, dir: dir, mutants: mutants, files: map[string]*source{}}
	for _, e := range slices.Concat(mutants...) {
		if s.files[e.File] == nil {
			f, err := readSource(root, e.File)
			if err != nil {
				return nil, err
			}
			s.files[e.File] = f
		}
	}
	return s, nil
}

// Alone reports whether mutant i needs a build of its own, for example because it edits a constant.
func (s *Schemata) Alone(i int) bool {
	return slices.ContainsFunc(s.mutants[i], func(e Edit) bool { return s.files[e.File].clonable(e) == nil })
}

var compilerError = regexp.MustCompile(`(?m)/mutant(\d+)_\d+:[\d:]+ (.*)$`)

// Build runs "go VERB ARGS", such as build or test -c, with all mutants that are not Alone. It
// leaves out those that do not compile, and adds them to Invalid.
func (s *Schemata) Build(ctx context.Context, verb string, args ...string) error {
	for {
		err := s.build(ctx, s.combined(), verb, args)
		if err == nil {
			return nil
		}
		known := len(s.Invalid)
		for _, match := range compilerError.FindAllStringSubmatch(err.Error(), -1) {
			i, _ := strconv.Atoi(match[1])
			s.Invalid[i] = match[2]
		}
		if len(s.Invalid) == known {
			return err
		}
	}
}

// BuildAlone runs "go VERB ARGS" with only mutant i, which is always active in the result.
func (s *Schemata) BuildAlone(ctx context.Context, i int, verb string, args ...string) error {
	texts, err := s.mutants[i].apply(s.root)
	if err != nil {
		return err
	}
	return s.build(ctx, texts, verb, args)
}

func (s *Schemata) build(ctx context.Context, texts map[string]string, verb string, args []string) error {
	dir, err := os.MkdirTemp(s.dir, "overlay")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	description, err := write(s.root, dir, texts)
	if err != nil {
		return err
	}
	flags := []string{verb, "-overlay", description, "-ldflags=-s -w"} // debug information slows down the linker
	for name := range texts {
		flags = append(flags, "-gcflags=./"+path.Dir(name)+"=-e -dwarf=false") // -e reports more than ten errors
	}
	cmd := exec.CommandContext(ctx, "go", append(flags, args...)...)
	cmd.Dir = s.root
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go %s: %w\n%s", verb, err, out)
	}
	return nil
}

// combined returns the files that differ from the source tree, by path.
func (s *Schemata) combined() map[string]string {
	texts := map[string]string{}
	for name, f := range s.files {
		edits := map[*ast.FuncDecl]map[int][]Edit{}
		for i, m := range s.mutants {
			for _, e := range m {
				if e.File != name || s.Invalid[i] != "" || s.Alone(i) {
					continue
				}
				fn := f.clonable(e)
				if edits[fn] == nil {
					edits[fn] = map[int][]Edit{}
				}
				edits[fn][i] = append(edits[fn][i], e)
			}
		}
		var switches []Edit
		var clones strings.Builder
		for _, d := range f.parsed.Decls {
			fn, _ := d.(*ast.FuncDecl)
			if edits[fn] == nil {
				continue
			}
			signature, call := f.signature(fn)
			var cases string
			var probes []Edit
			for _, i := range slices.Sorted(maps.Keys(edits[fn])) {
				clone := fmt.Sprintf("mutant%d_%d", i, fn.Pos())
				cases += fmt.Sprintf("case %d: "+call, i, clone)
				probes = append(probes, f.probe(fn, i, edits[fn][i][0])...)
				clones.WriteString(f.clone(fn, clone, edits[fn][i]))
			}
			traced := fmt.Sprintf("traced%d_%d", slices.Min(slices.Collect(maps.Keys(edits[fn]))), fn.Pos())
			cases += fmt.Sprintf("case %d: "+call, Trace, traced)
			clones.WriteString(f.clone(fn, traced, probes))
			head := signature + "{ switch selectedMutant { " + cases + " };"
			switches = append(switches, Edit{name, f.offset(fn.Pos()), f.offset(fn.Body.Lbrace) + 1, head})
		}
		texts[name] = f.edited(0, len(f.text), switches) + clones.String()
		texts[path.Dir(name)+"/mutant_selector.go"] =
			fmt.Sprintf(selectorFile, f.parsed.Name, selector(None), len(selectorPrefix), len(s.mutants))
	}
	return texts
}

// Two selections activate no mutant.
const (
	None  = -1
	Trace = -2 // record which mutants could have an effect: see Reached
)

const selectorPrefix = "selected mutant: "

func selector(i int) string { return fmt.Sprintf("%s%06d", selectorPrefix, i) }

// selectorFile is added to each mutated package.
const selectorFile = `package %s

import ("cmp"; "os"; "strconv"; "sync/atomic")

var selectedMutant, _ = strconv.Atoi(%q[%d:])

var mutantsReached [%d]atomic.Bool

func mutantCompare[T cmp.Ordered](i int, a, b T) int {
	if a == b {
		mutantReached(i)
	}
	return cmp.Compare(a, b)
}

func mutantReached(i int) {
	if mutantsReached[i].Load() || mutantsReached[i].Swap(true) {
		return
	}
	program, _ := os.Executable()
	if file, err := os.OpenFile(program+".reached", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o666); err == nil {
		file.WriteString(strconv.Itoa(i) + " ")
		file.Close()
	}
}
`

// Select copies a program from Build to the path to, with mutant i active. Unlike an environment
// variable, this also applies when the program executes itself with an empty environment.
func Select(from, to string, i int) error {
	program, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	program = bytes.ReplaceAll(program, []byte(selector(None)), []byte(selector(i)))
	// A concurrent fork would inherit the open file, and executing it would fail with ETXTBSY.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(to, program, 0o755)
}

// Reached returns the mutants that a program with the selection Trace has reached since the last
// call of Reached. The other mutants would not have changed its behavior.
func Reached(program string) map[int]bool {
	indexes, _ := os.ReadFile(program + ".reached") // missing if there were no calls
	_ = os.Remove(program + ".reached")
	reached := map[int]bool{}
	for index := range strings.FieldsSeq(string(indexes)) {
		i, _ := strconv.Atoi(index)
		reached[i] = true
	}
	return reached
}
