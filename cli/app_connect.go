package cli

import (
	"cmp"
	"fmt"
	"net/http"
	"os/user"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/contexts"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/build"
	"github.com/perigee-sched/perigee/internal/redirect"
	"github.com/perigee-sched/perigee/internal/staleness"
)

// connection is the way to the selected cluster.
type connection struct {
	url    string
	others []string     // further schedulers of the cluster
	http   *http.Client // adds a stored token itself
	token  string       // any other token
}

func (a *app) connection() (*connection, error) {
	d, err := a.destination()
	if err != nil {
		return nil, err
	}
	ca, err := a.readCA()
	if err != nil {
		return nil, err
	}
	if c := d.context; c != nil && c.CA != "" {
		if a.ca == "" && ca != "" && ca != c.CA {
			a.warn("PERIGEE_CA overrides the CA of context " + c.Name)
		}
		ca = cmp.Or(ca, c.CA)
	}
	transport := &caTransport{readCA: a.rereadCA, ca: ca, base: newTransport(ca)}
	conn := &connection{url: d.url, http: &http.Client{Transport: transport}}
	address, _ := a.setting(a.api, "--api", "PERIGEE_API")
	conn.others = client.SplitAddresses(address)[1:]
	conn.http.CheckRedirect = redirect.WithoutCredentials
	switch {
	case a.hasExplicitToken():
		conn.token, err = a.credentials()
		if err != nil {
			return nil, err
		}
	case a.skipSavedToken:
	case d.context == nil:
		saved, err := a.loadFileToken(d.url, conn.http.Transport)
		if err != nil {
			return nil, err
		}
		if saved != nil {
			conn.http.Transport = saved
		}
	case a.isTokenEmpty && d.context.IsSignedIn():
		return nil, exit.Usagef("--token is empty: give a token, or omit the flag to use your sign-in to %s", d)
	default:
		shared, err := a.sharedToken(d.context)
		if err != nil {
			return nil, err
		}
		stored := *d.context
		stored.Token = cmp.Or(shared, stored.Token)
		conn.http.Transport = &contexts.Transport{Base: conn.http.Transport, Store: a.contextStore(), Context: stored}
	}
	if d.isOneOfSeveral && !a.isJSON() {
		conn.http.Transport = beforeWrite{conn.http.Transport,
			sync.OnceFunc(func() { fmt.Fprintf(a.Err, "Using cluster %s.\n", d) })}
	}
	conn.http.Transport = staleness.Transport{
		Base: outageTransport{conn.http.Transport, a}, Warn: a.warnLeaderless, Resolve: a.resolveLeaderless,
		WarnMesos: a.warnMesosAway,
	}
	return conn, nil
}

// beforeWrite is a transport that calls a function before each request that may change something.
type beforeWrite struct {
	base   http.RoundTripper
	notify func()
}

func (t beforeWrite) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		t.notify()
	}
	return t.base.RoundTrip(r)
}

// client returns a client for the scheduler that the user selected.
func (a *app) client() (*client.Client, error) {
	conn, err := a.connection()
	if err != nil {
		return nil, err
	}
	sanitize := plain.Line // only for human-readable output; JSON keeps the original text
	if a.isJSON() {
		sanitize = nil
	}
	addresses := strings.Join(append([]string{conn.url}, conn.others...), ",")
	c, err := client.New(addresses, client.WithActor(actor()),
		client.WithToken(conn.token), client.WithTokenFile(getenv(a.Environ, api.TokenFileVariable)),
		client.WithCopyProgress(a.printCopyProgress),
		client.WithHTTPClient(conn.http), client.WithUserAgent("perigee/"+build.Version), client.WithText(sanitize),
		client.WithLost(func(err error) {
			a.warnHistoryUnavailable(err)
			if a.onDisconnect != nil {
				a.onDisconnect(err)
			}
		}))
	if err != nil {
		return nil, exit.Usagef("%w", err)
	}
	return c, nil
}

// withClient returns a cobra RunE function that calls run with a client for the scheduler.
func (a *app) withClient(
	run func(cmd *cobra.Command, c *client.Client, args []string) error,
) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		c, err := a.client()
		if err != nil {
			return err
		}
		return run(cmd, c, args)
	}
}

// withJob is like withClient, but first checks that the first argument is a valid job name.
func (a *app) withJob(
	run func(cmd *cobra.Command, c *client.Client, args []string) error,
) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if err := checkJob(args[0]); err != nil {
			return err
		}
		return a.withClient(run)(cmd, args)
	}
}

// actor returns the name of the current user, for events.
func actor() string {
	u, err := user.Current()
	if err != nil {
		return "unknown"
	}
	return strings.ToValidUTF8(u.Username, "?")
}

// getenv returns the value of an environment variable, or "".
func getenv(environ []string, name string) string {
	for _, entry := range environ {
		if value, ok := strings.CutPrefix(entry, name+"="); ok {
			return value
		}
	}
	return ""
}
