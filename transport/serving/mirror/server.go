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

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/urlquery"
	"github.com/lockd-io/lockd/internal/wait"
)

// publishedMark is the key prefix of published names.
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
		return nil, bad.Err // omit the URL, which may contain a password
	}
	if err != nil {
		return nil, err
	}
	u, _ := url.Parse(address) // go-redis has parsed it
	overridden := urlquery.Forbid(u.Query(), "the mirror sets it, so remove it", "context_timeout_enabled", "pool_size")
	if err := errors.Join(urlquery.Check(u), overridden); err != nil {
		return nil, err
	}
	// Only some cloud services support maintenance notifications.
	o.MaintNotificationsConfig = &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
	o.ContextTimeoutEnabled = true
	// After PoolSize failed dials, go-redis 9.24 dials only once a second. A Redis that has lost
	// its keys must get them back as soon as it is up.
	o.PoolSize = dialsMax
	return &server{
		client: redis.NewClient(o), taking: redis.NewScript(takeScript), dropping: redis.NewScript(dropScript),
		publishing: redis.NewScript(publishScript), contact: contact{log: slog.New(slog.DiscardHandler)},
	}, nil
}

func (s *server) run(ctx context.Context, script *redis.Script, keys []string, arguments []any) *redis.Cmd {
	limited, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	response := script.Run(limited, s.client, keys, arguments...)
	s.contact.note(ctx, response.Err())
	return response
}

// watch pings Redis every second until ctx is done, so that its health is known even while no name
// is in use.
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

// A key is a guarded name and a turn.
type key struct {
	name string
	turn api.WaiterID
}

// take sets one or more keys for their turns and returns takeScript's results. own is the prefix of
// the cluster's values. After an error, any of the keys may have been set, or may be set later.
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

// arguments returns the key names and the script arguments: first, followed by the turns.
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
	index   api.Index // of the state that it describes
	holders uint32
	label   string    // of the latest holder's session
	owner   string    // the latest holder's owner
	token   api.Token // 0 if the name is free
}

// publish writes notices, skipping those that are outdated.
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
