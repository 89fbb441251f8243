package cluster

import (
	"context"
	"log/slog"
)

// alarm and warn log even if the node has no logger.
func (n *Node) alarm(message string, args ...any) { n.mustLog(slog.LevelError, message, args) }
func (n *Node) warn(message string, args ...any)  { n.mustLog(slog.LevelWarn, message, args) }

func (n *Node) mustLog(level slog.Level, message string, args []any) {
	if n.cfg.withoutLogger {
		slog.Log(context.Background(), level, "lockd: "+message, append(args, "node", n.cfg.ID)...)
		return
	}
	n.cfg.Logger.Log(context.Background(), level, message, args...)
}
