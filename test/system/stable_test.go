//go:build system

package system

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/launcher"
	"github.com/lockd-io/lockd/internal/testing/oldbuild"
	"github.com/lockd-io/lockd/internal/testing/porttest"
	"github.com/lockd-io/lockd/internal/testing/require"
)

// This build has the commands, flags, metrics and JSON fields of the first release, as
// docs/reference/stability.md promises.
func TestStableNames(t *testing.T) {
	released := oldbuild.Frozen(t, api.LevelSecond)
	t.Parallel()
	for _, list := range []func(*testing.T, string) []string{listFlags, listOutputs} {
		before, now := list(t, released), list(t, binary)
		require.True(t, len(before) > 100, "too few names were found")
		for _, name := range before {
			if !slices.Contains(now, name) {
				t.Errorf("this build lacks %s", name)
			}
		}
	}
}

func stdoutOf(t *testing.T, program string, args ...string) string {
	t.Helper()
	p := start(t, exec.Command(program, args...))
	p.requireExit(t, 0)
	return p.Stdout.String()
}

// listFlags returns each flag of each stable command.
func listFlags(t *testing.T, program string) (names []string) {
	flag := regexp.MustCompile(`(?m)^ +(?:-\w, )?(--[a-z-]+)`)
	subcommand := regexp.MustCompile(`(?m)^  ([a-z-]+) +[A-Z]`)
	var visit func(command string)
	visit = func(command string) {
		_, usage, _ := strings.Cut(stdoutOf(t, program, strings.Fields(command+" --help")...), "\nUsage:")
		commands, flags, _ := strings.Cut(usage, "\nFlags:")
		for _, match := range flag.FindAllStringSubmatch(flags, -1) {
			names = append(names, "lockd"+command+" "+match[1])
		}
		if !strings.Contains(commands, "[command]") {
			return
		}
		for _, match := range subcommand.FindAllStringSubmatch(commands, -1) {
			if name := match[1]; name != "bench" {
				visit(command + " " + name)
			}
		}
	}
	visit("")
	return names
}

// listOutputs returns the metrics and JSON fields of a node with a holder and a job.
func listOutputs(t *testing.T, program string) (names []string) {
	n := newNode(t, "n1", porttest.Address(t), "--bootstrap-expect", "1")
	n.Program = program
	n.start()
	run := func(command string) string {
		return stdoutOf(t, "env", append([]string{"LOCKD_ENDPOINTS=" + n.Address, program}, strings.Fields(command)...)...)
	}
	run("run --every 1h --force job -- true")
	holder := start(t, exec.Command(program, "run", "--endpoints", n.Address, "--ttl", "1h", "held", "--",
		"sh", "-c", "echo started; exec sleep 3600"))
	holder.awaitOutput(t, "started")
	for _, command := range []string{"ls", "show held", "jobs job", "members", "upgrade status"} {
		var document any
		require.NoError(t, json.NewDecoder(strings.NewReader(run(command+" --json"))).Decode(&document))
		names = append(names, listFields(command+" --json: ", document)...)
	}
	page, err := launcher.Get(t.Context(), "http://"+n.Address+"/metrics")
	require.NoError(t, err)
	return append(names, regexp.MustCompile(`TYPE lockd_.*`).FindAllString(string(page), -1)...)
}

// listFields returns the path and the type of each value in a JSON document.
func listFields(path string, value any) (names []string) {
	switch value := value.(type) {
	case map[string]any:
		for key, field := range value {
			names = append(names, listFields(path+"."+key, field)...)
		}
	case []any:
		for _, element := range value {
			names = append(names, listFields(path+"[]", element)...)
		}
	default:
		names = append(names, fmt.Sprintf("%s (%T)", path, value))
	}
	return names
}
