package remote

import "github.com/lockd-io/lockd/lockapi/backend"

func init() { backend.Register(Scheme, openURL) }
