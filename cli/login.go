package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/contexts"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/signin"
	"github.com/perigee-sched/perigee/internal/build"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

var contextNamePattern = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9._:-]*$`)

type loginFlags struct {
	withToken, noBrowser bool
	callbackPort         uint16
}

func loginCommand(a *app) *cobra.Command {
	var f loginFlags
	c := &cobra.Command{
		Use: "login [URL]", Short: "Sign in to a cluster, and remember it", Args: cobra.MaximumNArgs(1),
		Long: `Signs in through the browser if the cluster has OpenID Connect, and otherwise with a token from
a prompt or standard input. An open cluster needs neither.

Saves the URL, the CA of --ca and your credentials as a context, and makes it the current one.
It is named after the cluster, or by --context. Without a URL, signs in to the selected context
again, and leaves the current one as it is.`,
		Example: "  perigee login https://qa.example.com:7300\n" +
			"  perigee login https://prod.example.com:7300 --context prod --ca ca.pem\n" +
			"  perigee login https://qa.example.com:7300 --with-token < token.txt",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(cmd *cobra.Command, args []string) error { return a.login(cmd.Context(), args, f) },
	}
	c.Flags().BoolVar(&f.withToken, "with-token", false, "read a token, even if the cluster has OpenID Connect")
	c.Flags().BoolVar(&f.noBrowser, "no-browser", false,
		"sign in with a browser on another machine (default in SSH sessions)")
	c.Flags().Uint16Var(&f.callbackPort, "callback-port", 0,
		"loopback `PORT` that the issuer redirects to (default the cluster's, or a free one)")
	c.MarkFlagsMutuallyExclusive("with-token", "no-browser")
	c.MarkFlagsMutuallyExclusive("with-token", "callback-port")
	return c
}

func (a *app) login(ctx context.Context, args []string, flags loginFlags) error {
	known, err := a.contextStore().Load()
	if err != nil {
		return err
	}
	c, err := a.loginContext(known, args)
	if err != nil {
		return err
	}
	methods, err := loginMethods(ctx, newTransport(c.CA), c.URL)
	if err != nil {
		return err
	}
	c.Name = cmp.Or(c.Name, defaultContextName(methods.Cluster, c.URL))
	if err := checkContextName(known, c); err != nil {
		return err
	}
	if methods.TokenRequired {
		if err := a.authenticate(ctx, c, methods.OIDC, flags); err != nil {
			return err
		}
	}
	var current string
	err = a.contextStore().Update(ctx, func(f *contexts.File) error {
		if err := checkContextName(f, c); err != nil { // signing in may have taken minutes
			return err
		}
		if current = f.Current; len(args) > 0 || current == "" {
			current = c.Name
		}
		f.Remove(c.Name)
		f.Contexts, f.Current = append(f.Contexts, *c), current
		return nil
	})
	if err != nil {
		return err
	}
	if conflict := a.environmentConflict(c); conflict != "" {
		a.warn(conflict)
	}
	return a.show(viewContext(c, current), func() {
		if c.IsSignedIn() {
			a.printf("Signed in to %s as %s.\n", c, c.User)
		} else {
			a.printf("Cluster %s is open, and needs no credentials.\n", c)
		}
		a.printf("The current context is %s.\n", current)
	})
}

// loginContext returns the context to sign in to, without credentials. A new one may have no name yet.
func (a *app) loginContext(f *contexts.File, args []string) (c *contexts.Context, err error) {
	c = new(contexts.Context)
	if len(args) > 0 {
		c.URL, err = parseLoginURL(args[0])
		if err != nil {
			return nil, err
		}
		if other, _ := normalizeURL(a.api); a.api != "" && other != c.URL {
			return nil, exit.Usagef("both %s and --api %s are given: remove one of them", c.URL, a.api)
		}
		c.Name = a.contextName
		if names := f.NamesAt(c.URL); c.Name == "" && len(names) > 1 {
			return nil, errSeveralContexts(c.URL, names)
		} else if c.Name == "" && len(names) == 1 {
			c.Name = names[0]
		}
	} else {
		selected, err := a.findContext(f, nil)
		if err != nil {
			return nil, err
		}
		c.Name, c.URL = selected.Name, selected.URL
	}
	c.CA, err = a.readCA()
	if old := f.Find(c.Name); old != nil && old.URL == c.URL {
		c.CA, c.OtherURLs = cmp.Or(c.CA, old.CA), old.OtherURLs
	}
	return c, err
}

// parseLoginURL requires a scheme, unlike --api: the default of http would expose the token.
func parseLoginURL(text string) (string, error) {
	if u, err := url.Parse(text); err != nil || u.Host == "" || u.User != nil {
		return "", exit.Usagef("write the cluster's URL as https://HOST:PORT, or select a context with --context")
	}
	return normalizeURL(text)
}

// defaultContextName returns the cluster's name, or its host if the operator has not named it.
func defaultContextName(cluster, address string) string {
	u, err := url.Parse(address)
	if err == nil && (cluster == "perigee" || !contextNamePattern().MatchString(cluster)) {
		return u.Host
	}
	return cluster
}

// checkContextName keeps a familiar name from pointing to another cluster.
func checkContextName(f *contexts.File, c *contexts.Context) error {
	if !contextNamePattern().MatchString(c.Name) {
		return exit.Usagef("%q cannot name a context: pass letters, digits, dots and hyphens as --context", c.Name)
	}
	if old := f.Find(c.Name); old != nil && old.URL != c.URL {
		return &exit.Error{Code: exit.Conflict, Err: fmt.Errorf("context %s already exists: "+
			"choose another name with --context, or run `perigee context remove %s`", old, c.Name)}
	}
	return nil
}

// loginClient returns a client that sends only the given token, whatever flags, variables and files say.
func loginClient(base http.RoundTripper, url, token string) (*client.Client, error) {
	return client.New(url, client.WithHTTPClient(&http.Client{Transport: withToken(base, url, token)}),
		client.WithText(plain.Line), client.WithUserAgent("perigee/"+build.Version))
}

// loginMethods asks a cluster how to sign in.
func loginMethods(ctx context.Context, base http.RoundTripper, url string) (*api.Login, error) {
	anonymous, err := loginClient(base, url, "")
	if err != nil {
		return nil, err
	}
	methods, err := anonymous.Login(ctx)
	if p, ok := errors.AsType[*api.Problem](err); ok && p.Status == http.StatusNotFound {
		return nil, exit.NotFoundf(
			"there is no Perigee API at %s: check the port, and leave out a path such as /ui", url)
	}
	return methods, err
}

func isUnauthorized(err error) bool {
	var p *api.Problem
	return errors.As(err, &p) && p.Status == http.StatusUnauthorized
}

// authenticate gets credentials from the user, verifies them with the cluster, and puts them into c.
func (a *app) authenticate(ctx context.Context, c *contexts.Context, oidc *api.LoginOIDC, f loginFlags) (err error) {
	a.warnWithoutTLS(c.URL)
	var token string
	switch {
	case oidc != nil && !f.withToken && a.token == "":
		c.Session, err = a.signInWithBrowser(ctx, *oidc, f)
		if err != nil {
			return exit.Failf("%w", err) // not to be reported as an unreachable scheduler
		}
		token = c.Session.Bearer()
	case oidc == nil && (f.noBrowser || f.callbackPort != 0):
		return exit.Usagef("%s has no access.oidc.cli_client_id: sign in with --with-token", c)
	default:
		if token, err = a.promptForToken(ctx, c.String()); err != nil {
			return err
		}
		c.Token = token
	}
	signedIn, err := loginClient(newTransport(c.CA), c.URL, token)
	if err != nil {
		return err
	}
	caller, err := signedIn.Caller(ctx)
	if isUnauthorized(err) {
		return &exit.Error{Code: exit.Rejected, Err: fmt.Errorf("%s rejected the sign-in: %s\n"+
			"Check that the credentials are for this cluster, or ask an admin for a token", c, err)}
	}
	if err != nil {
		return err
	}
	c.AddURLs(otherSchedulers(ctx, signedIn)...)
	c.User = caller.Name
	if len(caller.Grants) == 0 {
		a.warn(c.User + " has no role in this cluster: ask an admin for one")
		for _, claim := range caller.Claims {
			a.warn(describeClaim(claim))
		}
	}
	return nil
}

func (a *app) warnWithoutTLS(url string) {
	if !signin.IsSecure(url) {
		a.warn(url + " does not use TLS, so others on the network can read your token")
	}
}
