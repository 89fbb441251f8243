package wait

import "context"

type shutdownKey struct{}

// ForShutdown returns the context under which a graceful Close runs. If ctx has already ended, the
// result never ends: a deferred Close usually gets the context whose end caused the shutdown.
//
// That applies only to the outermost Close. If its time runs out, the parts that it closes
// afterward get no more.
func ForShutdown(ctx context.Context) context.Context {
	if ctx.Value(shutdownKey{}) != nil {
		return ctx
	}
	if ctx.Err() != nil {
		ctx = context.WithoutCancel(ctx)
	}
	return context.WithValue(ctx, shutdownKey{}, true)
}
