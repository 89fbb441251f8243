package mirror

import (
	"context"
	"errors"
	"log/slog"
	"net/url"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
)

// publishedMark begins the keys of published names.
const publishedMark = "lockd:held:"

// A server is the Redis server, with the three scripts.
type server struct {
	client                       *redis.Client
	taking, dropping, publishing *redis.Script
	contact                      contact
}

func newServer(address string) (*server, error) {
	o, err := redis.ParseURL(address)
	var bad *url.Error
	if errors.As(err, &bad) {
		return nil, bad.Err // without the URL, which may have a password
	}
	if err != nil {
		return nil, err
	}
	// The server need not be one of a cloud that announces its maintenance.
	o.MaintNotificationsConfig = &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
	o.ContextTimeoutEnabled = true
	// After as many failed dials as the pool has places, go-redis 9.24 tries only once a second. A Redis that has lost its keys must get
	// them again at once when it is back.
	o.PoolSize = max(o.PoolSize, dialsMax)
	return &server{
		client: redis.NewClient(o), taking: redis.NewScript(takeScript), dropping: redis.NewScript(dropScript),
		publishing: redis.NewScript(publishScript), contact: contact{log: slog.New(slog.DiscardHandler)},
	}, nil
}

// run runs a script.
func (s *server) run(ctx context.Context, script *redis.Script, keys []string, arguments []any) *redis.Cmd {
	limited, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	answer := script.Run(limited, s.client, keys, arguments...)
	s.contact.note(ctx, answer.Err())
	return answer
}

// watch asks every second whether Redis answers, until ctx ends. So that is known also while no name is in use.
func (s *server) watch(ctx context.Context) {
	for {
		limited, cancel := context.WithTimeout(ctx, callTimeout)
		s.contact.note(ctx, s.client.Ping(limited).Err())
		cancel()
		if !wait.For(ctx, nil, between(checkPeriod, checkPeriod+retryMax)) {
			return
		}
	}
}

// A key is that of a guarded name, and a turn.
type key struct {
	name string
	turn fsm.WaiterID
}

// take sets the keys, at least one, for their turns. own is how the values of the cluster begin. The answers are those of
// takeScript. After an error, any of the keys may have been set, or may be set later.
func (s *server) take(ctx context.Context, own string, life time.Duration, keys []key) ([]int64, error) {
	names, words := arguments(keys, own, life.Milliseconds())
	return s.run(ctx, s.taking, names, words).Int64Slice()
}

// drop deletes the keys of turns that have ended.
func (s *server) drop(ctx context.Context, own string, keys []key) (dropped int64, err error) {
	if len(keys) == 0 {
		return 0, nil
	}
	names, words := arguments(keys, own)
	return s.run(ctx, s.dropping, names, words).Int64()
}

// arguments returns the names of the keys, and what a script is given: first, then the turns.
func arguments(keys []key, first ...any) (names []string, all []any) {
	all = first
	for _, k := range keys {
		names, all = append(names, k.name), append(all, strconv.FormatUint(uint64(k.turn), 10))
	}
	return names, all
}

// A notice is what is published about a name.
type notice struct {
	name    string
	index   fsm.Index // of the state in which this is so
	holders uint32
	label   string    // of the session that has got the name last
	owner   string    // who that is within the session
	token   fsm.Token // 0 if nobody holds it
}

// publish writes notices, except where there is a later one.
func (s *server) publish(ctx context.Context, notices []notice) (written int64, err error) {
	if len(notices) == 0 {
		return 0, nil
	}
	keys, arguments := make([]string, 0, len(notices)), []any{publishedLife.Milliseconds()}
	for _, n := range notices {
		keys = append(keys, publishedMark+n.name)
		arguments = append(arguments, uint64(n.index), n.holders, n.label, n.owner, n.token.String())
	}
	return s.run(ctx, s.publishing, keys, arguments).Int64()
}
