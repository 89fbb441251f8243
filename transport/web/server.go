package web

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/transport/serving/diagnose"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/overview"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// Options configures a node's HTTP server. The zero value is valid.
type Options struct {
	// Hosts and ExternalURLs are as in server.Config, which adds the node's own names.
	Hosts, ExternalURLs []string
}

func (o *Options) validate(h *host.Host) error {
	var wrong []error
	for _, name := range o.Hosts {
		if name == "" || strings.ContainsAny(name, ":/ ") {
			wrong = append(wrong, fmt.Errorf("option Hosts: %q is not a host name without a port", name))
		}
	}
	for _, text := range o.ExternalURLs {
		if _, err := ParseExternalURL(text); err != nil {
			wrong = append(wrong, fmt.Errorf("option ExternalURLs: %w", err))
		}
	}
	if n := h.Overview; n.Look == nil && (n.Follow != nil || n.Status != nil || n.Survey != nil) {
		wrong = append(wrong, errors.New("option Overview: has no effect without Look"))
	}
	return errors.Join(wrong...)
}

// ParseExternalURL parses an element of Options.ExternalURLs, and returns an error unless it is an
// HTTP or HTTPS URL with one specific host.
func ParseExternalURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || strings.Contains(u.Host, "*") {
		return nil, errors.New("not a URL such as https://locks.example.com") // text can have a password
	}
	return u, nil
}

// A Server serves a node's HTTP API. Package cluster/server creates and runs it.
type Server struct {
	service *service.Service
	logger  *slog.Logger
	routes  []route
	hosts   map[string]bool // lowercase; immutable after New
	origins map[string]bool // of Options.ExternalURLs; immutable after New

	metrics http.Handler
	board   *overview.Board         // nil without an overview
	examine func() *diagnose.Survey // nil without an overview
	subs    []host.SubHandler
	http    http.Server

	isBridge bool // see NewBridge

	toMembers *host.Relay  // nil if membership is manual
	relays    atomic.Int32 // in progress

	stopping   context.Context // ends when Shutdown is called
	stop       context.CancelFunc
	stopped    context.Context // ends when the streams have had time to move
	endStreams context.CancelFunc
	streams    streamSet
}

// New returns a server, for package cluster/server. It starts no goroutines.
func New(h *host.Host, o Options) (*Server, error) {
	if err := o.validate(h); err != nil {
		return nil, fmt.Errorf("web: bad options: %w", err)
	}
	s := &Server{
		service: h.Service, logger: logqueue.New(h.Logger), routes: routes(), hosts: map[string]bool{}, metrics: h.Metrics,
		origins: map[string]bool{}, toMembers: h.Relay,
	}
	s.stopping, s.stop = context.WithCancel(context.Background())
	s.stopped, s.endStreams = context.WithCancel(context.Background())
	s.streams.all = map[*sessionStream]struct{}{}
	if h.Overview.Look != nil {
		s.board, s.examine = overview.New(h.Overview, h.Service.Panics), h.Overview.Examine
	}
	for _, name := range o.Hosts {
		s.hosts[strings.ToLower(name)] = true
	}
	for _, text := range o.ExternalURLs {
		u, _ := ParseExternalURL(text) // validated above
		s.hosts[strings.ToLower(u.Hostname())], s.origins[originOf(u)] = true, true
	}
	for _, e := range h.Extensions {
		if e.Handler != nil {
			s.subs = append(s.subs, e.Handler)
		}
	}
	s.http = http.Server{
		Handler:           http.HandlerFunc(s.handle),
		ConnContext:       s.withCaller,
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       headerTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    headerSizeMax,
		ErrorLog:          slog.NewLogLogger(s.logger.Handler(), slog.LevelDebug),
	}
	return s, nil
}

// Serve serves the connections of l until Shutdown, and then returns nil. It may be called for
// several listeners.
func (s *Server) Serve(l net.Listener) error {
	if err := s.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("web: %w", err)
	}
	return nil
}

// Shutdown stops accepting connections, waits for requests in progress, and closes the remaining
// ones when ctx ends. Close the service first: that ends requests that wait for a lock. The server
// cannot be used again.
func (s *Server) Shutdown(ctx context.Context) error {
	s.stop() // asks the clients of session streams to move, and ends the renewals that wait
	drain, cancel := context.WithTimeout(ctx, streamDrainTimeout)
	defer cancel()
	context.AfterFunc(drain, s.endStreams)
	if s.board != nil {
		s.board.Close() // ends the streams
	}
	if err := s.http.Shutdown(ctx); err != nil {
		return errors.Join(err, s.http.Close())
	}
	s.streams.handlers.Wait()
	return nil
}
