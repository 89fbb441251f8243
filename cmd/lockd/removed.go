package main

import (
	"os"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/docs"
)

// refuseRemoved returns a usage error if a variable asks for a protection that lockd no longer has.
// After a mere warning, the command would exclude fewer clients than its user expects.
func refuseRemoved(command *cobra.Command) error {
	switch command.CommandPath() {
	case "lockd serve", "lockd dev":
		if os.Getenv("LOCKD_GUARD") != "" {
			return cli.Usagef("LOCKD_GUARD is set, but guarded names were removed, so a lock no longer excludes " +
				"clients of the mirror's Redis server. Move those to lockd's Redis port, and unset the variable: see " +
				docs.At + "docs/guide/redis.md")
		}
	case "lockd run", "lockd hold", "lockd free":
		// Any other value is meant for a command like jobs, whose --prefix is a string.
		if wanted, _ := strconv.ParseBool(os.Getenv("LOCKD_PREFIX")); wanted {
			return cli.Usagef("LOCKD_PREFIX asks for a prefix lock, but those were removed, so a lock covers only " +
				"its own name. Use a read-write lock, and unset the variable: see " +
				docs.At + "docs/guide/recipes.md#freeze-all-deployments")
		}
	}
	return nil
}
