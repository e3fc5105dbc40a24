package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/cli/contexts"
	"github.com/perigee-sched/perigee/cli/exit"
)

func contextCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use: "context", Short: "Switch between the clusters that you signed in to",
		Long: `A context is a cluster's URL and CA with your credentials. "perigee login URL" creates one.
Commands use the context of --context or PERIGEE_CONTEXT, or else the current one.`,
	}
	c.AddCommand(contextListCommand(a), contextShowCommand(a), contextUseCommand(a), contextAddURLCommand(a),
		contextRemoveCommand(a))
	return c
}

// contextView is a context without its secrets.
type contextView struct {
	Name    string `json:"name"`
	URL     string `json:"url"`
	Current bool   `json:"current"`
	User    string `json:"user,omitempty"`
	Auth    string `json:"auth"` // token, oidc or none
	Issuer  string `json:"issuer,omitempty"`
	OwnCA   bool   `json:"own_ca"`

	OtherURLs []string `json:"other_urls,omitempty"`
}

func viewContext(c *contexts.Context, current string) contextView {
	v := contextView{Name: c.Name, URL: c.URL, Current: c.Name == current, User: c.User,
		Auth: "none", OwnCA: c.CA != "", OtherURLs: c.OtherURLs}
	if c.Session != nil {
		v.Auth, v.Issuer = "oidc", c.Session.Issuer
	} else if c.Token != "" {
		v.Auth = "token"
	}
	return v
}

func contextListCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List your contexts", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			f, err := a.contextStore().Load()
			if err != nil {
				return err
			}
			name, _ := a.namedContext()
			current := cmp.Or(name, f.Current)
			views := []contextView{}
			for _, c := range f.Contexts {
				views = append(views, viewContext(&c, current))
				if conflict := a.environmentConflict(&c); c.Name == current && conflict != "" {
					a.warn(conflict)
				}
			}
			slices.SortFunc(views, func(x, y contextView) int { return cmp.Compare(x.Name, y.Name) })
			return list(a.output, views, "No contexts. `perigee login URL` creates one.",
				[]string{"CONTEXT", "CURRENT", "URL", "AUTH", "USER"},
				func(v contextView) []string { return []string{v.Name, yesOrNo(v.Current), v.URL, v.Auth, v.User} })
		},
	}
}

// findContext returns the context that an optional argument names, or else the one that commands use.
func (a *app) findContext(f *contexts.File, args []string) (*contexts.Context, error) {
	if len(args) == 0 {
		d, err := a.selectDestination(f)
		if err != nil {
			return nil, err
		}
		if d.context == nil {
			return nil, exit.NotFoundf("commands talk to %s, without a context: `perigee context list` shows yours, "+
				"and `perigee login URL` adds one", d)
		}
		return d.context, nil
	}
	if a.contextName != "" && a.contextName != args[0] {
		return nil, exit.Usagef("both %s and --context %s are given: remove one of them", args[0], a.contextName)
	}
	if c := f.Find(args[0]); c != nil {
		return c, nil
	}
	return nil, errNoContext(args[0])
}

// changeContext changes the context that findContext selects, and returns it as it was before.
func (a *app) changeContext(
	ctx context.Context, args []string, change func(*contexts.File, *contexts.Context) error,
) (before contexts.Context, err error) {
	err = a.contextStore().Update(ctx, func(f *contexts.File) error {
		c, err := a.findContext(f, args)
		if err != nil {
			return err
		}
		before = *c
		return change(f, c)
	})
	return before, err
}

func contextShowCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "show [NAME]", Short: "Show a context, by default the one that commands use",
		Args: cobra.MaximumNArgs(1), ValidArgsFunction: a.completeContexts,
		RunE: func(_ *cobra.Command, args []string) error {
			f, err := a.contextStore().Load()
			if err != nil {
				return err
			}
			c, err := a.findContext(f, args)
			if err != nil {
				return err
			}
			name, _ := a.namedContext()
			v := viewContext(c, cmp.Or(name, f.Current))
			return a.show(v, func() {
				t := a.table()
				t.addField("Context", v.Name)
				t.addField("URL", v.URL)
				t.addField("Other URLs", strings.Join(v.OtherURLs, ", "))
				t.addField("Current", yesOrNo(v.Current))
				t.addField("User", v.User)
				t.addField("Auth", v.Auth)
				t.addField("Issuer", v.Issuer)
				t.addField("Own CA", yesOrNo(v.OwnCA))
				t.print()
			})
		},
	}
}

func contextUseCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "use NAME", Short: "Make a context the current one, in all your terminals",
		Args: cobra.ExactArgs(1), ValidArgsFunction: a.completeContexts,
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.changeContext(cmd.Context(), args, func(f *contexts.File, c *contexts.Context) error {
				if conflict := a.environmentConflict(c); conflict != "" {
					return &exit.Error{Code: exit.Conflict, Err: errors.New(conflict + ", and try again")}
				}
				f.Current = c.Name
				return nil
			})
			if err != nil {
				return err
			}
			return a.show(viewContext(&c, c.Name), func() { a.printf("The current context is %s.\n", c) })
		},
	}
}

func contextAddURLCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "add-url NAME URL", Short: "Use a context's credentials at another address of its cluster",
		Long: `Lets --api and PERIGEE_API use a context's credentials at another address, such as a load
balancer or a new scheduler. The schedulers that ran when you signed in are already known.`,
		Example: "  perigee context add-url prod https://perigee.example.com",
		Args:    cobra.ExactArgs(2), ValidArgsFunction: a.completeContexts,
		RunE: func(cmd *cobra.Command, args []string) error {
			url, err := parseLoginURL(args[1])
			if err != nil {
				return err
			}
			var after contextView
			_, err = a.changeContext(cmd.Context(), args, func(f *contexts.File, c *contexts.Context) error {
				c.AddURLs(url)
				after = viewContext(c, f.Current)
				return nil
			})
			if err != nil {
				return err
			}
			a.warnWithoutTLS(url)
			return a.show(after, func() { a.printf("Context %s includes %s.\n", after.Name, url) })
		},
	}
}

func contextRemoveCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "remove NAME", Short: "Sign out of a cluster, and remove its context",
		Args: cobra.ExactArgs(1), ValidArgsFunction: a.completeContexts,
		RunE: func(cmd *cobra.Command, args []string) error {
			note := ""
			c, err := a.changeContext(cmd.Context(), args, func(f *contexts.File, c *contexts.Context) error {
				if f.Current == c.Name {
					note = " No context is current now."
				}
				if err := a.removeSharedToken(c); err != nil {
					return err
				}
				f.Remove(c.Name)
				return nil
			})
			if err != nil {
				return err
			}
			a.revokeSession(cmd.Context(), c)
			return a.show(viewContext(&c, ""), func() { a.printf("Context %s is removed.%s\n", c, note) })
		},
	}
}

func logoutCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "logout [CONTEXT]", Short: "Sign out of a cluster",
		Long: `Deletes a context's credentials from this machine, and keeps its URL and CA. It revokes a session
at the OpenID Connect issuer, if that supports revocation. A Perigee token stays valid.`,
		Args: cobra.MaximumNArgs(1), ValidArgsFunction: a.completeContexts,
		RunE: func(cmd *cobra.Command, args []string) error {
			var after contextView
			c, err := a.changeContext(cmd.Context(), args, func(f *contexts.File, c *contexts.Context) error {
				c.User, c.Token, c.Session = "", "", nil
				after = viewContext(c, f.Current)
				return a.removeSharedToken(c)
			})
			if err != nil {
				return err
			}
			a.revokeSession(cmd.Context(), c)
			message := fmt.Sprintf("Signed out of %s.", c)
			if c.Token != "" {
				message += " Other copies of the token stay valid."
			}
			return a.printResult(after, c.IsSignedIn(), nil, message, fmt.Sprintf("You were not signed in to %s.", c))
		},
	}
}

func (a *app) revokeSession(ctx context.Context, c contexts.Context) {
	if c.Session == nil {
		return
	}
	if err := c.Session.Revoke(ctx); err != nil {
		a.warn("the session is deleted here, but was not revoked at the issuer: " + err.Error())
	}
}

func (a *app) completeContexts(*cobra.Command, []string, string) (names []string, _ cobra.ShellCompDirective) {
	if f, err := a.contextStore().Load(); err == nil {
		for _, c := range f.Contexts {
			names = append(names, c.Name+"\t"+c.URL)
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}
