package operate

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
)

func TestOKToStopWaitsAndExits(t *testing.T) {
	const no, unavailable = "not ok to stop n1: the cluster might stop granting locks\n  n2: lags\n", "waiting: no node\n"
	for _, c := range []struct {
		answers  string // y: yes, n: no, u: unavailable, i: invalid. The last one repeats.
		patience time.Duration
		output   string
		code     int
	}{
		{"y", 0, "ok to stop n1\n", 0},
		{"ny", 0, no, cli.ExitProblemsFound},
		{"uy", 0, "", cli.ExitUnavailable},
		{"unny", time.Minute, unavailable + "waiting: n2: lags\nok to stop n1\n", 0},
		{"n", time.Minute, "waiting: n2: lags\n" + no, cli.ExitProblemsFound},
		{"iy", time.Minute, "", cli.ExitUsage},
	} {
		synctest.Test(t, func(t *testing.T) {
			asked := 0
			ask := func(context.Context) (admin.StopVerdict, error) {
				asked++
				switch c.answers[min(asked, len(c.answers))-1] {
				case 'y':
					return admin.StopVerdict{Node: "n1", OK: true}, nil
				case 'n':
					return admin.StopVerdict{Node: "n1", Reasons: []string{"n2: lags"}}, nil
				case 'u':
					return admin.StopVerdict{}, lockapi.ErrUnavailable
				}
				return admin.StopVerdict{}, lockapi.ErrInvalid
			}
			var out strings.Builder
			verdict, err := awaitYes(t.Context(), ask, c.patience, &out)
			if err == nil {
				err = printVerdict(&out, verdict, false)
			}
			code := 0
			if err != nil {
				code = cli.ExitCode(err)
			}
			assert.Equal(t, c.code, code, c.answers)
			assert.Equal(t, c.output, strings.ReplaceAll(out.String(), lockapi.ErrUnavailable.Error(), "no node"))
		})
	}
}
