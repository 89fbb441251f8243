//go:build linux && external

package matrix

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// The cells of the table.
const (
	works     = "yes"
	byHandler = "`Handler`"
	isRefused = "refused"
)

func TestMain(m *testing.M) { servers.MainOrReplica(m, lockOnce) }

// lockOnce is the Go client's program.
func lockOnce(args []string) error {
	ctx := context.Background()
	client, err := lockapi.Open(ctx, "", lockapi.Options{})
	if err != nil {
		return err
	}
	defer client.Close(ctx)
	return client.Mutex(args[0]).Do(ctx, func(context.Context, lockapi.Token) error { return nil })
}

// A refused client must exit by itself, and print the reason.
func TestMatrix(t *testing.T) {
	table := markdown.Read(t, "testdata/combinations.md").Table("client")
	require.Len(t, table.Columns[1:], len(deployments), "want a column for each deployment")
	require.Len(t, table.Rows, len(clients), "want a row for each client")
	for i, column := range table.Columns[1:] {
		t.Run(column, func(t *testing.T) {
			require.Contains(t, deployments, column)
			d := deployments[column](t)
			for _, row := range table.Rows {
				t.Run(row[0], func(t *testing.T) {
					require.Contains(t, clients, row[0])
					cell := row[i+1]
					require.True(t, slices.Contains([]string{works, byHandler, isRefused}, cell), cell)
					output, err := clients[row[0]](t, d.attempt(t, cell == byHandler))
					if cell == works || cell == byHandler {
						require.NoError(t, err, output)
						return
					}
					require.Error(t, err, output)
					require.NotErrorIs(t, err, context.DeadlineExceeded, output)
					require.Regexp(t, d.reason, output)
				})
			}
		})
	}
}
