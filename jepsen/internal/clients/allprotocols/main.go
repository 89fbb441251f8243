// Command allprotocols runs many clients that contend for a few locks, each with a different
// protocol or usage pattern, like Redis, etcd, HTTP and lockd programs that share a cluster. They
// reuse names and values, and retry on another node without canceling the first attempt. Meanwhile
// one operator force-releases locks, another grants and revokes a guest's right, and an intruder
// tries to end other clients' locks.
//
// A try rarely gets a lock that is always awaited, so there are also quiet locks. Jobs and manual
// holds use them, and every other client requests one now and then.
//
// Some clients run a scheduled job, or take manual holds.
//
// With -losses, the cluster can lose its state. Holders then write to fenced resources, and their
// requests are replayed later.
//
// With -clients, the Python and JavaScript packages take part too, in processes that are paused,
// partitioned and killed. With -dns-name, only they run, undisturbed and with their defaults.
//
// With -background-release, the clients of these packages and of lockapi do not wait for their
// releases, and check that they never see their own.
//
// Each client knows only what its protocol reports. It considers a lock held from the
// response until it sends the release, its lease expires, or it is notified of the loss. The
// command writes a history.Trace to standard output, for jepsen.CheckTrace to check.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi/certs"
)

func main() {
	var err error
	if len(os.Args) > 1 && os.Args[1] == "hold" {
		err = holdAsCommand(os.Args[2:])
	} else {
		err = run()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "together:", err)
		os.Exit(1)
	}
}

// A world is the state that all clients share.
type world struct {
	nodes *nodes
	lockd string // the binary, for `lockd run` and operators
	names []string
	quiet []string // locks that are usually free
	// sources is the directory of the packages in other languages, or "". calm is the mean time
	// between two faults of one of their processes.
	sources     string
	calm        time.Duration
	dnsName     string // if set, their only endpoint
	embedding   embedding
	embedded    atomic.Pointer[cluster.Node] // nil until the embedded node starts
	guest       guest
	match       *regexp.Regexp // selects clients, "operator" and "intruder PATH"
	losses      bool           // the cluster can lose its state
	background  bool           // lockd's client libraries release in the background
	partitionGo bool           // the way partitioned takes part
	lostAt      atomic.Int64   // when it last did
	wipedAt     atomic.Int64   // when it last lost all disks

	mu    sync.Mutex // guards the fields below
	trace history.Trace
	seen  map[string]seen // identifiers of each lock's last holder, for the intruder
	// With losses, fences has the last write that each lock's resource accepted, and ended has the
	// holds that can be replayed. The first endedBeforeLoss of them precede the latest loss.
	fences          map[string]history.Use
	ended           []endedHold
	endedBeforeLoss int
}

func run() error {
	w := &world{seen: make(map[string]seen)}
	endpoints := flag.String("endpoints", "127.0.0.1:7600", "comma-separated node addresses")
	names := flag.String("names", "a,p/b,p/q/c", "comma-separated lock names")
	lasts := flag.Duration("time", 20*time.Second, "how long the clients run")
	seed := flag.Uint64("seed", 1, "random seed")
	only := flag.String("only", "",
		"`regexp` that selects clients by name; also matches \"operator\" and \"intruder PATH\"")
	authToken := flag.String("intruder", "", "auth token file of an identity without rights on the locks")
	guestAuthToken := flag.String("guest", "",
		"auth token file of an identity whose right is granted and revoked through -policy")
	var files certs.Files
	flag.StringVar(&files.CA, "ca", os.Getenv("LOCKD_CA"), "CA of the nodes; empty without TLS")
	flag.StringVar(&files.Cert, "cert", os.Getenv("LOCKD_CERT"), "client certificate")
	flag.StringVar(&files.Key, "key", os.Getenv("LOCKD_KEY"), "client key")
	w.addFlags()
	flag.Parse()
	w.names = strings.Split(*names, ",")
	var err error
	if w.match, err = regexp.Compile(*only); err != nil {
		return err
	}
	ctx, done := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer done()
	ctx, cancel := context.WithTimeout(ctx, *lasts)
	defer cancel()
	if w.dnsName != "" {
		return w.save(w.runByName(ctx, *seed))
	}
	if w.nodes, err = reach(strings.Split(*endpoints, ","), files); err != nil {
		return err
	}
	if w.lockd, err = exec.LookPath(w.lockd); err != nil {
		return err
	}
	if w.losses {
		return w.save(w.runThroughLosses(ctx, os.Stdin, *seed))
	}
	w.embedding.files.CA = files.CA
	if w.guest.authToken, err = authTokenIn(*guestAuthToken); err != nil {
		return err
	}
	return w.save(w.runAll(ctx, *authToken, *seed))
}

// runAll runs the clients, the operators and, given its auth token file, the intruder until ctx
// ends.
func (w *world) runAll(ctx context.Context, intruder string, seed uint64) error {
	var working sync.WaitGroup
	var failed []error
	working.Go(func() { w.listManualHolds(ctx) })
	working.Go(func() { w.observe(ctx) })
	working.Go(func() { w.endNode(ctx) })
	working.Go(func() { w.operate(ctx, rand.New(rand.NewPCG(seed, 1000))) })
	if intruder != "" {
		text, err := os.ReadFile(intruder)
		failed = append(failed, err)
		working.Go(func() { w.intrude(ctx, strings.TrimSpace(string(text)), rand.New(rand.NewPCG(seed, 1001))) })
	}
	if w.guest.authToken != "" {
		working.Go(func() {
			if err := w.changeRights(ctx); err != nil {
				fmt.Fprintln(os.Stderr, "together: the policy:", err)
			}
		})
	}
	failed = append(failed, w.runClients(ctx, w.ways(), seed))
	working.Wait()
	return errors.Join(failed...)
}

// runClients runs the selected ways and languages until ctx ends.
func (w *world) runClients(ctx context.Context, ways []way, seed uint64) error {
	languages, err := w.languages()
	if err != nil {
		return err
	}
	var working sync.WaitGroup
	working.Go(func() { err = w.runLanguages(ctx, languages, seed) })
	for i, way := range ways {
		if !w.match.MatchString(way.name) || len(w.namesFor(way)) == 0 {
			continue
		}
		c := &client{world: w, number: i + 1, way: way, rng: rand.New(rand.NewPCG(seed, uint64(i)))}
		working.Go(func() { c.run(ctx) })
	}
	working.Wait()
	return err
}

// save writes the trace to standard output, even if the clients have failed.
func (w *world) save(failed error) error {
	w.mu.Lock() // late responses can still arrive
	defer w.mu.Unlock()
	w.trace.Quiet = w.quiet
	return errors.Join(failed, history.SaveTrace(os.Stdout, &w.trace))
}

// authTokenIn reads an auth token file. It returns "" if path is empty.
func authTokenIn(path string) (string, error) {
	if path == "" {
		return "", nil
	}
	text, err := os.ReadFile(path)
	return strings.TrimSpace(string(text)), err
}

// addFlags registers the flags for w's fields.
func (w *world) addFlags() {
	flag.Func("quiet", "comma-separated `names` of the locks that are usually free", func(names string) error {
		w.quiet = strings.Split(names, ",")
		return nil
	})
	flag.BoolVar(&w.losses, "losses", false, "expect the cluster to lose its state, as announced on standard input")
	flag.BoolVar(&w.background, "background-release", false, "turn on the background releases of lockd's libraries")
	flag.BoolVar(&w.partitionGo, "partition-go", false, "add a Go client that is partitioned while it holds a lock")
	flag.StringVar(&w.sources, "clients", "", "`directory` of the Python and JavaScript packages")
	flag.StringVar(&w.dnsName, "dns-name", "", "run only those packages, with this `endpoint` and without their faults")
	flag.DurationVar(&w.calm, "calm", 8*time.Second, "mean time between two faults of one client")
	flag.StringVar(&w.guest.policy, "policy", "",
		"the policy of the nodes, to be replaced by `FILE`.with and FILE.without")
	flag.StringVar(&w.embedding.address, "embed", "", "`address` for a node in this process")
	flag.StringVar(&w.embedding.key, "embed-key", "", "cluster key file")
	flag.StringVar(&w.embedding.files.Cert, "embed-cert", "", "certificate of the embedded node")
	flag.StringVar(&w.embedding.files.Key, "embed-cert-key", "", "key of the embedded node")
	flag.StringVar(&w.lockd, "lockd", "lockd", "the lockd binary")
}

// namesFor returns the locks that a way can use in this run.
func (w *world) namesFor(of way) []string {
	switch {
	case of.off:
		return nil
	case of.on == languagesOnly && w.sources == "":
		return nil
	case of.on == languagesOnly:
		return []string{languagesLock}
	case of.on == busyAndQuiet:
		return slices.Concat(w.names, w.quiet)
	case of.on == pairOnly:
		return []string{of.name}
	}
	return w.names
}

// ways returns all ways to lock.
func (w *world) ways() []way {
	return []way{
		{name: "lockapi", lock: native},
		{name: "lockapi, its log blocks", lock: nativeBlocked},
		{name: "lockapi, upgraded", lock: upgraded},
		{name: "lockapi, upgraded, too", lock: upgraded},
		{name: "lockapi, any of two", lock: anyOf},
		{name: "lockapi, nested", lock: nested},
		{name: "lockapi, nested, too", lock: nested},
		{name: "lockapi, in a node", begin: beNode, lock: inNode, off: w.embedding.address == ""},
		{name: "lockd run", lock: runner(false)},
		{name: "lockd run, its log blocks", lock: runner(true)},
		{name: "HTTP", lock: webTimed},
		{name: "HTTP, with a key", lock: webKeyed},
		{name: "HTTP, with a session", lock: webSession},
		{name: "HTTP, as a guest", lock: asGuest, off: w.guest.authToken == ""},
		{name: "Redis", lock: redisLock{px: true, release: deleteOwn}.lock},
		{name: "Redis, its value again", lock: redisLock{px: true, same: true, release: deleteOwn}.lock},
		{name: "Redis, without an expiry", lock: redisLock{release: deleteOwn}.lock},
		{name: "Redis, with DEL", lock: deleting},
		{name: "Redis, without scripts", lock: redisLock{px: true, release: delex}.lock},
		{name: "Redisson", lock: redisson},
		{name: "etcd lock", lock: etcdLock},
		{name: "etcd lock, its lease again", lock: etcdLeaseAgain},
		{name: "etcd create_revision == 0", lock: absent("CREATE", "EQUAL", "0", true)},
		{name: "etcd version == 0", lock: absent("VERSION", "EQUAL", "0", true)},
		{name: "etcd mod_revision == 0", lock: absent("MOD", "EQUAL", "0", true)},
		{name: "etcd version < 1", lock: absent("VERSION", "LESS", "1", true)},
		{name: "etcd unless version > 0", lock: absent("VERSION", "GREATER", "0", false)},
		{name: "lockapi, next to other languages", lock: native, on: languagesOnly},
		{name: "manual hold", lock: manually(0), on: busyAndQuiet},
		{name: "manual hold, with an expiry", lock: manually(2 * ttl), on: busyAndQuiet},
		{name: "lockapi, a job", lock: scheduled, on: busyAndQuiet},
		{name: "lockapi, a job, too", lock: scheduled, on: busyAndQuiet},
		{name: "Redis, fenced", lock: fencedRedis},
		{name: "lockapi, partitioned", lock: partitioned, off: !w.partitionGo},
	}
}
