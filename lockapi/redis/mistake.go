package redis

import (
	"errors"
	"strings"

	"github.com/redis/go-redis/v9"
)

// A mistake is a refusal that no retry can cure. Its text names the setting to change.
type mistake struct {
	kind error // backend.ErrInvalid if the URL is wrong, or backend.ErrUnsupported
	text string
}

func (e *mistake) Error() string { return e.text }

func isMistake(err error) bool { return errors.As(err, new(*mistake)) }

// isDenial reports whether an ACL has rejected a request, or a call within a script.
func isDenial(err error) bool {
	return redis.HasErrorPrefix(err, "NOPERM") || redis.HasErrorPrefix(err, "The user executing the script") ||
		redis.HasErrorPrefix(err, "ACL failure in script")
}

func isUnknownCommand(err error) bool {
	return isReply(err) && strings.Contains(err.Error(), "unknown command")
}
