package serve

import (
	"io"
	"log/slog"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/internal/usertext"
)

type logFlags struct{ level, format string }

func (l *logFlags) add(flags *pflag.FlagSet, level string) {
	flags.StringVar(&l.level, "log-level", level, "lowest level to log: debug, info, warn or error")
	flags.StringVar(&l.format, "log-format", "text", "log format: text or json")
}

func completeLogFlags(command *cobra.Command) {
	for flag, values := range map[string][]string{
		"log-level": {"debug", "info", "warn", "error"}, "log-format": {"text", "json"}, "log-store": {"wal", "boltdb"},
	} {
		// fails only for an unknown flag
		_ = command.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
	}
}

// logger returns a non-blocking logger that writes to w, and its level. Flush it before exiting.
func (l *logFlags) logger(w io.Writer) (*slog.Logger, *slog.LevelVar, error) {
	level := new(slog.LevelVar)
	if err := level.UnmarshalText([]byte(l.level)); err != nil {
		return nil, nil, cli.Usagef("--log-level %q: must be debug, info, warn or error", l.level)
	}
	options, w := &slog.HandlerOptions{Level: level}, cli.Direct(w)
	switch l.format {
	case "text":
		return logqueue.New(slog.New(slog.NewTextHandler(w, options))), level, nil
	case "json":
		return logqueue.New(slog.New(slog.NewJSONHandler(usertext.JSONLog{To: w}, options))), level, nil
	}
	return nil, nil, cli.Usagef("--log-format %q: must be text or json", l.format)
}
