package main

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

// The roles of a replica's node. An empty node is no member, and looks for no cluster.
const voter, nonVoter, empty = "voter", "non-voter", "empty"

const (
	voters = 3
	// readyFile appears in a replica's directory once it holds its lock, and names its role.
	readyFile = "ready"
)

// idleReplica runs one replica until ctx ends.
func idleReplica(ctx context.Context, e *bench.Env) (err error) {
	node := cluster.Config{ClusterKey: []byte("the key of an idle benchmark cluster")}
	var files certs.Files
	role := e.Flags.String("role", voter, "voter, non-voter or empty")
	dir := e.Flags.String("data", "", "the replica's directory")
	addresses := e.Flags.String("voters", "", "the voters' addresses")
	e.Flags.StringVar(&node.ID, "id", "", "the node's ID")
	e.Flags.StringVar(&node.Listen, "listen", "", "the node's address")
	e.Flags.StringVar(&files.CA, "ca", "", "the CA's certificate")
	e.Flags.StringVar(&files.Cert, "cert", "", "the node's certificate")
	e.Flags.StringVar(&files.Key, "key", "", "the node's private key")
	if err := e.ParseFlags(); err != nil {
		return err
	}
	endpoints := strings.Split(*addresses, ",")
	node.DataDir = filepath.Join(*dir, "data")
	if *role == voter {
		node.BootstrapExpect, node.Join = voters, endpoints
	}
	if node.Credentials, err = certs.OpenNode(slog.Default(), files, node.ID, ""); err != nil {
		return err
	}
	s, err := server.Open(server.Config{Node: node})
	if err != nil {
		return err
	}
	defer func() { _ = s.Abort() }()
	connection, err := remote.Open(endpoints, remote.Options{TLS: files})
	if err != nil {
		return err
	}
	defer connection.Close()
	client, err := lockapi.New(connection, lockapi.Options{})
	if err != nil {
		return err
	}
	grant, err := client.Mutex(node.ID).Acquire(ctx)
	if err == nil && *role == nonVoter {
		err = addNonVoter(ctx, endpoints, files, node)
	}
	if err != nil {
		return err
	}
	if leader, _ := s.Node().Leader(); leader == node.ID {
		*role = "leader"
	}
	if err := os.WriteFile(filepath.Join(*dir, "role"), []byte(*role), 0o600); err != nil {
		return err
	}
	err = os.Rename(filepath.Join(*dir, "role"), filepath.Join(*dir, readyFile))
	<-ctx.Done()
	return errors.Join(err, grant.Release(context.WithoutCancel(ctx)))
}

func addNonVoter(ctx context.Context, endpoints []string, files certs.Files, node cluster.Config) error {
	nodes, err := operator.Open(endpoints, remote.Options{TLS: files})
	if err != nil {
		return err
	}
	defer nodes.Close()
	add := admin.MemberChange{Action: admin.AddMember, ID: node.ID, Address: node.Listen, NonVoter: true}
	return bench.Retry(ctx, func(ctx context.Context) error { return nodes.ChangeMembers(ctx, add, func(string) {}) })
}
