package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/contexts"
	"github.com/perigee-sched/perigee/cli/exit"
)

// destination is the cluster that a command talks to.
type destination struct {
	url     string
	context *contexts.Context // has this among its URLs; may be nil

	isOneOfSeveral bool // the user has several contexts
}

func (d *destination) String() string {
	if d.context != nil {
		return d.context.Name + " (" + redactURL(d.url) + ")"
	}
	return redactURL(d.url)
}

// redactURL hides the password for a proxy that a normalized URL may have.
func redactURL(address string) string {
	u, err := url.Parse(address)
	must(err)
	return u.Redacted()
}

func (a *app) contextStore() contexts.Store {
	if a.tokenFile() == "" {
		return contexts.Store{}
	}
	return contexts.Store{Path: filepath.Join(filepath.Dir(a.tokenFile()), "contexts.json")}
}

// setting returns the value of a flag or else of its variable, and the name of the one that it came from.
func (a *app) setting(flagValue, flag, variable string) (value, source string) {
	if flagValue != "" {
		return flagValue, flag
	}
	return getenv(a.Environ, variable), variable
}

// namedContext returns the context that overrides the current one, or "".
func (a *app) namedContext() (name, source string) {
	return a.setting(a.contextName, "--context", "PERIGEE_CONTEXT")
}

// tokenVariable returns the name of the environment variable that supplies a token, or "".
func (a *app) tokenVariable() string {
	for _, name := range []string{"PERIGEE_TOKEN", api.TokenFileVariable} {
		if getenv(a.Environ, name) != "" {
			return name
		}
	}
	return ""
}

func (a *app) hasExplicitToken() bool { return a.token != "" || a.tokenVariable() != "" }

// destination selects the cluster once, so that `context use` in another terminal cannot redirect a running command.
func (a *app) destination() (*destination, error) {
	if a.selected != nil {
		return a.selected, nil
	}
	f, err := a.contextStore().Load()
	if err != nil {
		name, _ := a.namedContext()
		address, _ := a.setting(a.api, "--api", "PERIGEE_API")
		isUnreadable := errors.As(err, new(*fs.PathError))
		if name != "" || !a.hasExplicitToken() || address == "" && !isUnreadable {
			return nil, &exit.Error{Code: exit.Invalid, Err: err}
		}
		f = new(contexts.File) // tasks and CI jobs need no readable home directory
	}
	a.selected, err = a.selectDestination(f)
	if err != nil {
		return nil, err
	}
	a.selected.isOneOfSeveral = len(f.Contexts) > 1
	if c := a.selected.context; c != nil && c.IsSignedIn() && a.token == "" && a.tokenVariable() != "" {
		a.warn(fmt.Sprintf("%s overrides your sign-in to context %s", a.tokenVariable(), c.Name))
	}
	return a.selected, nil
}

// selectDestination implements "Flags and variables" in docs/users/contexts.md.
func (a *app) selectDestination(f *contexts.File) (*destination, error) {
	address, addressSource := a.setting(a.api, "--api", "PERIGEE_API")
	url, err := normalizeURL(cmp.Or(address, DefaultAPI))
	if err != nil {
		return nil, err
	}
	names := f.NamesFor(url)
	if a.hasExplicitToken() { // a cluster must not get its CA trusted for another one's token by listing that URL
		names = f.NamesAt(url)
	}
	name, nameSource := a.namedContext()
	c := f.Find(cmp.Or(name, f.Current))
	switch {
	case c == nil && cmp.Or(name, f.Current) != "":
		return nil, errNoContext(cmp.Or(name, f.Current))
	case c == nil:
	case address == "" && a.isAPIEmpty:
		return nil, exit.Usagef("--api is empty: give a URL, or omit the flag to use context %s", c)
	case address == "" && a.token == "" && a.tokenVariable() != "":
		return nil, exit.Usagef("%s may be for another cluster than context %s: unset it, "+
			"or name its cluster in PERIGEE_API", a.tokenVariable(), c)
	case address == "" || url == c.URL:
		return &destination{url: c.URL, context: c}, nil
	case slices.Contains(names, c.Name):
		return &destination{url: url, context: c}, nil
	case a.api != "" && a.contextName == "": // the command line itself names the cluster
	case name != "":
		return nil, exit.Usagef("%s selects %s, but %s selects %s: remove one of them",
			nameSource, c, addressSource, redactURL(url))
	default:
		a.warn(fmt.Sprintf("PERIGEE_API selects %s, not the current context %s", redactURL(url), c))
	}
	switch {
	case len(names) == 1:
		return &destination{url: url, context: f.Find(names[0])}, nil
	case len(names) > 1 && !a.hasExplicitToken():
		return nil, errSeveralContexts(url, names)
	}
	return &destination{url: url}, nil
}

// environmentConflict explains why later commands in this shell would not use c as the current context, or returns "".
func (a *app) environmentConflict(c *contexts.Context) string {
	address, name := getenv(a.Environ, "PERIGEE_API"), getenv(a.Environ, "PERIGEE_CONTEXT")
	url, _ := normalizeURL(address)
	variable := a.tokenVariable()
	if address != "" && !slices.Contains(c.URLs(), url) {
		variable = "PERIGEE_API"
	} else if name != "" && name != c.Name {
		variable = "PERIGEE_CONTEXT"
	}
	if variable == "" {
		return ""
	}
	return fmt.Sprintf("%s is set in this shell, and conflicts with context %s: run `unset %[1]s`", variable, c.Name)
}

// commandFor returns how to call this program so that it talks to url, whatever else is selected.
func (a *app) commandFor(program, url string) string {
	name, _ := a.namedContext()
	f, err := a.contextStore().Load()
	switch {
	case err != nil || len(f.Contexts) > 0 || name != "":
		return program + " --api " + url
	case url != DefaultAPI || getenv(a.Environ, "PERIGEE_API") != "":
		return "PERIGEE_API=" + url + " " + program
	}
	return program
}

// selectedURL returns the scheduler's address for links and hints. Unlike destination, it never warns or fails.
func (a *app) selectedURL() string {
	address, _ := a.setting(a.api, "--api", "PERIGEE_API")
	if f, err := a.contextStore().Load(); err == nil && address == "" {
		name, _ := a.namedContext()
		if c := f.Find(cmp.Or(name, f.Current)); c != nil {
			return c.URL
		}
	}
	return cmp.Or(client.SplitAddresses(address)[0], DefaultAPI)
}

// normalizeURL returns a scheduler's address in the form that requests begin with.
func normalizeURL(address string) (string, error) {
	c, err := client.New(address)
	if err != nil {
		return "", exit.Usagef("%w", err)
	}
	return c.Base(), nil
}

func errNoContext(name string) error {
	return exit.NotFoundf(
		"there is no context %q: `perigee context list` shows yours, and `perigee login URL` adds one",
		name)
}

func errSeveralContexts(url string, names []string) error {
	return exit.Usagef("%s has the contexts %s: select one with --context", url, strings.Join(names, ", "))
}
