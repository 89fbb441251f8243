package transport

import "os"

// A descriptorLevel determines which new connections may use file descriptors.
type descriptorLevel int

const (
	_             descriptorLevel = iota
	levelNormal                   // all connections
	levelLow                      // node streams; a client only by evicting a pending connection
	levelCritical                 // none: the rest are reserved for the node's files
)

// descriptors reports whether the process has enough file descriptors for another connection. It
// counts the whole process's descriptors, not only one server's. The zero value is ready to use. It
// is not safe for concurrent use.
type descriptors struct {
	lastLevel descriptorLevel // result of the last count
	recountIn int             // number of connections until the next count
}

// level returns the current level. It does not recount for every connection; see
// recountFreeDivisor.
func (d *descriptors) level() descriptorLevel {
	if d.recountIn > 0 {
		d.recountIn--
		return d.lastLevel
	}
	limit, limited := descriptorLimit()
	open, known := openDescriptors()
	if !limited || !known {
		d.lastLevel, d.recountIn = levelNormal, recountRetry
		return levelNormal
	}
	d.lastLevel = levelFor(limit, open)
	d.recountIn = open / recountOpenDivisor
	if d.lastLevel == levelNormal {
		d.recountIn = (limit - open - DescriptorsForFiles - reservedForNodes(limit)) / recountFreeDivisor
	}
	return d.lastLevel
}

// levelFor returns the level when open of limit descriptors are in use.
func levelFor(limit, open int) descriptorLevel {
	switch {
	case open+DescriptorsForFiles > limit:
		return levelCritical
	case open+DescriptorsForFiles+reservedForNodes(limit) > limit:
		return levelLow
	}
	return levelNormal
}

// reservedForNodes returns how many descriptors are reserved for nodes under a limit.
func reservedForNodes(limit int) int { return min(DescriptorsForNodes, limit/4) }

// openDescriptors returns how many descriptors this process has open. known is false if the system
// does not list them.
func openDescriptors() (open int, known bool) {
	list, err := os.Open("/dev/fd")
	if err != nil {
		return 0, false
	}
	defer list.Close()
	names, err := list.Readdirnames(-1)
	return len(names) - 1, err == nil // excluding list itself
}

// Descriptors returns the process's open file limit (0 if there is none) and the number of
// descriptors needed to serve the maximum number of clients.
func (p *Port) Descriptors() (limit, wanted int) {
	limit, _ = descriptorLimit()
	return limit, p.options.descriptorsWanted()
}

func (o *Options) descriptorsWanted() int {
	return o.clientsMax + o.pendingMax + DescriptorsForFiles + DescriptorsForNodes
}

// warnIfLimitLow logs a warning if the open file limit is too low for the connections that o
// allows.
func (o *Options) warnIfLimitLow() {
	limit, limited := descriptorLimit()
	if wanted := o.descriptorsWanted(); limited && limit < wanted {
		o.Logger.Warn("the open file limit restricts the number of clients: raise it "+
			"(ulimit -n, or LimitNOFILE= in a unit)", "limit", limit, "wanted", wanted)
	}
}
