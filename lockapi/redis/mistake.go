package redis

import (
	"errors"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// A mistake is a refusal that no retry can cure. Its text names the setting to change.
type mistake struct {
	kind  error // backend.ErrInvalid if the URL is wrong, or backend.ErrUnsupported
	text  string
	reply error // nil if the server has not refused anything itself
}

func (e *mistake) Unwrap() error { return e.reply }

func (e *mistake) Error() string { return e.text }

// classify returns err as a mistake if it is one, and otherwise unchanged.
func (s *server) classify(err error) error {
	if !isReply(err) || isMistake(err) {
		return err
	}
	says := func(text string) bool { return strings.Contains(err.Error(), text) }
	_, cluster := s.client.(*redis.ClusterClient)
	kind, remedy := backend.ErrInvalid, ""
	switch {
	case says("all sentinels") && !allReplies(err): // one that is down might know better
		return err
	case says("all sentinels") && isUnknownCommand(err):
		remedy = "these are not sentinels: give their addresses, or remove mode=sentinel"
	case says("all sentinels") && errors.Is(err, redis.Nil):
		remedy = "they respond, but do not know this master: check master_name"
	case !cluster && (redis.HasErrorPrefix(err, "CROSSSLOT") || redis.HasErrorPrefix(err, "MOVED")):
		remedy = "this is a Redis Cluster: add mode=cluster to the URL"
	case says("SELECT is not allowed in cluster mode"):
		remedy = "remove the database from the URL, and add mode=cluster"
	case says("cluster support disabled"):
		remedy = "remove mode=cluster from the URL"
	case says("DB index is out of range"):
		remedy = "choose a lower database in the URL, or raise the server's setting databases"
	case isUnknownCommand(err):
		kind, remedy = backend.ErrUnsupported, "if this is a sentinel, add mode=sentinel and master_name to the URL; "+
			"otherwise enable the command, as by removing its rename-command"
	case redis.HasErrorPrefix(err, "DENIED"):
		kind, remedy = backend.ErrUnsupported, "give Redis a password, or change its protected-mode"
	case says(badCounter):
		kind, remedy = backend.ErrUnsupported, "if that key is another program's, keep locks apart with ?prefix= in the URL"
	default:
		return err
	}
	return &mistake{kind: kind, text: strings.TrimSpace(err.Error()) + "; " + remedy, reply: err}
}

// allReplies reports whether each of the errors that err joins is a server's own response.
func allReplies(err error) bool {
	var joined interface{ Unwrap() []error }
	return !errors.As(err, &joined) || !slices.ContainsFunc(joined.Unwrap(), func(e error) bool { return !isReply(e) })
}

func isMistake(err error) bool {
	_, is := errors.AsType[*mistake](err)
	return is
}

// isDenial reports whether an ACL has rejected a request, or a call within a script.
func isDenial(err error) bool {
	return redis.HasErrorPrefix(err, "NOPERM") || redis.HasErrorPrefix(err, "The user executing the script") ||
		redis.HasErrorPrefix(err, "ACL failure in script")
}

func isUnknownCommand(err error) bool {
	return isReply(err) && strings.Contains(err.Error(), "unknown command")
}

// badCounter is in the error of a script that finds something else at the token counter's key.
const badCounter = "lockd cannot parse the token counter"
