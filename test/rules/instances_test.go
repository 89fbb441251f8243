package rules

import (
	"bytes"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const goRedis = "github.com/redis/go-redis/v9"

// A package that can reach go-redis's client, options or commands, even through another package's
// private field, compiles 10 MB of go-redis's generic instances again. Only the packages that
// import go-redis need to. Hide its types from the others behind an interface, as mirror does.
func TestGoRedisIsCompiledOnlyByItsImporters(t *testing.T) {
	t.Chdir(treeRoot)
	importers := map[string]bool{}
	for _, f := range sources(t) {
		for _, spec := range f.ast.Imports {
			if path, _ := strconv.Unquote(spec.Path.Value); path == goRedis && !f.test {
				importers[module+"/"+f.dir] = true
			}
		}
	}
	// The instances are for the shape of a Client, whose name lists its fields.
	instance := []byte("go.shape.struct { *" + goRedis + ".")
	found := false
	// The build of lockd has left these archives in the cache.
	list := run(t, ".", "list", "-deps", "-export", `-f={{.ImportPath}} {{join .Deps ","}} {{.Export}}`, "./cmd/lockd")
	for line := range strings.Lines(list) {
		fields := strings.SplitN(strings.TrimSuffix(line, "\n"), " ", 3)
		path, deps, archive := fields[0], strings.Split(fields[1], ","), fields[2]
		if !slices.Contains(deps, goRedis) {
			continue
		}
		code, err := os.ReadFile(archive)
		require.NoError(t, err)
		if bytes.Contains(code, instance) {
			found = true
			assert.True(t, importers[path], "%s can reach go-redis's types: hide them behind an interface", path)
		}
	}
	assert.True(t, found, "no package has the instances: if go-redis no longer causes them, delete this test")
}
