package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

const probeSource = "tools/bench/probe"

// A tree is one version of lockd, with its clients.
type tree struct {
	*build
	source  string // an absolute path
	goProbe string
	secure  bool // its clusters use the certificates of writeCredentials
}

// newTree builds this tree's Go probe with the packages in source.
func newTree(ctx context.Context, b *build, source string) (*tree, error) {
	t := &tree{build: b, source: source, goProbe: filepath.Join(b.Dir, "probe-"+b.name)}
	own, err := filepath.Abs(probeSource)
	if err != nil {
		return nil, err
	}
	files, _ := filepath.Glob(filepath.Join(own, "*.go")) // the pattern is valid
	_, err = outputOf(ctx, "go", append([]string{"build", "-C", source, "-o", t.goProbe}, files...)...)
	return t, err
}

// startProbes returns a probe for each of lockd's interfaces. They run until ctx ends.
func (t *tree) startProbes(ctx context.Context) (map[string]*probe, error) {
	var flags func(*bench.Server) []string
	if t.secure {
		flags = func(s *bench.Server) []string { return tlsFlags("--tls-", t.Dir, s.ID) }
	}
	nodes, err := t.Launch(bench.Lockd(t.binary, flags))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, nodes.Stop)
	environment, _, err := t.populate(ctx, nodes.Addresses())
	if err != nil {
		return nil, err
	}
	python := filepath.Join(probeSource, "probe.py")
	probes := make(map[string]*probe)
	for name, command := range map[string][]string{
		"Go": {t.goProbe, "go"}, "HTTP": {t.goProbe, "http"}, "CLI": {t.goProbe, "cli", t.binary},
		"Python": {"python3", "-B", python, "sync"}, "asyncio": {"python3", "-B", python, "asyncio"},
		"JavaScript": {"node", filepath.Join(probeSource, "probe.js"), filepath.Join(t.source, "clients/javascript")},
	} {
		if probes[name], err = startProbe(ctx, environment, command[0], command[1:]...); err != nil {
			return nil, err
		}
		probes[name].servers = nodes.Processes()
	}
	embedded, err := t.startEmbedded(ctx)
	maps.Copy(probes, embedded)
	return probes, err
}

// startEmbedded starts a cluster of three probes, and returns its leader and a follower.
func (t *tree) startEmbedded(ctx context.Context) (map[string]*probe, error) {
	addresses, err := bench.FreeAddresses(voters)
	if err != nil {
		return nil, err
	}
	ids, probes := make([]string, voters), make([]*probe, voters)
	for i, address := range addresses {
		ids[i] = fmt.Sprint("n", i+1)
		data, err := os.MkdirTemp(t.Dir, "embedded-")
		if err != nil {
			return nil, err
		}
		args := []string{"embedded", ids[i], data, address, strings.Join(addresses, ",")}
		if t.secure {
			args = append(args, filepath.Join(t.Dir, ids[i]))
		}
		if probes[i], err = startProbe(ctx, nil, t.goProbe, args...); err != nil {
			return nil, err
		}
	}
	for i, p := range probes {
		p.servers = bench.Processes{probes[(i+1)%voters].pid, probes[(i+2)%voters].pid}
	}
	_, leader, err := t.populate(ctx, addresses)
	if err != nil {
		return nil, err
	}
	i := slices.Index(ids, leader)
	return map[string]*probe{"leader": probes[i], "follower": probes[(i+1)%voters]}, nil
}

// populate waits for a cluster, and gives it the crowd. It returns the environment of its clients,
// and its leader's ID.
func (t *tree) populate(ctx context.Context, addresses []string) (environment []string, leader string, err error) {
	config, options := map[string]any{"endpoints": addresses}, remote.Options{}
	if t.secure {
		options.TLS = credentialsOf(t.Dir, "bench")
		config["ca"], config["cert"], config["key"] = options.TLS.CA, options.TLS.Cert, options.TLS.Key
	}
	text, _ := json.Marshal(config) // it has only strings
	file := filepath.Join(t.Dir, "client-"+addresses[0]+".json")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		return nil, "", err
	}
	environment = []string{"LOCKD_CONFIG=" + file, "PYTHONPATH=" + filepath.Join(t.source, "clients/python/src")}
	crowd, err := startProbe(ctx, environment, t.goProbe, "go")
	if err == nil {
		err = crowd.crowd()
	}
	if err != nil {
		return nil, "", err
	}
	nodes, err := operator.Open(addresses, options)
	if err != nil {
		return nil, "", err
	}
	defer nodes.Close()
	status, err := nodes.Status(ctx)
	return environment, status.Leader, err
}

// startEtcdProbe starts three etcd members with the crowd's keys, and returns their client.
func (t *tree) startEtcdProbe(ctx context.Context, binary string) (*probe, error) {
	members, err := t.Start(ctx, bench.Etcd(binary))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, members.Stop)
	p, err := startProbe(ctx, nil, t.goProbe, "etcd", members.Endpoints())
	if err != nil {
		return nil, err
	}
	p.servers = members.Processes()
	return p, p.crowd()
}
