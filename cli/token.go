package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/paging"
)

func tokenCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use: "token", Short: "Create, list and revoke access tokens",
		Long: `Creates, lists and revokes access tokens. Commands use the token of --token, PERIGEE_TOKEN,
the file in PERIGEE_TOKEN_FILE, the context or ~/.config/perigee/token, in this order.`,
	}
	c.AddCommand(tokenInitCommand(a), tokenCreateCommand(a), tokenListCommand(a),
		tokenShowCommand(a), tokenRevokeCommand(a), whoamiCommand(a))
	return c
}

func tokenInitCommand(a *app) *cobra.Command {
	var code, description string
	var save bool
	c := &cobra.Command{
		Use: "init", Short: "Create the first token, with the role admin for all teams", Args: cobra.NoArgs,
		Long: `Creates the first token, with the role admin for all teams, and prints it once. You need
the code from the leading scheduler's log, or access.init_code from its configuration. Pass it
as --code or PERIGEE_INIT_CODE, or type it at the prompt.`,
		Example: "  perigee token init --save",
		PreRun:  func(*cobra.Command, []string) { a.skipSavedToken = true },
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) (err error) {
			if code, err = readInitCode(a, code); err != nil {
				return err
			}
			created, err := c.InitToken(cmd.Context(), api.InitRequest{Code: code, Description: description},
				client.WriteOptions{})
			if err != nil {
				return err
			}
			return deliverToken(cmd.Context(), a, created, save)
		}),
	}
	c.Flags().StringVar(&code, "code", "", "code from the leading scheduler's log")
	c.Flags().StringVarP(&description, "description", "m", "", "description, such as the owner of the token")
	addSaveFlag(c, &save)
	return c
}

func addSaveFlag(c *cobra.Command, save *bool) {
	c.Flags().BoolVar(save, "save", false,
		"instead of printing the token, save it in the context, or else in a new one and ~/.config/perigee/token")
}

func readInitCode(a *app, code string) (string, error) {
	if code == "" {
		code = getenv(a.Environ, "PERIGEE_INIT_CODE")
	}
	if code == "" && a.canAsk() {
		fmt.Fprint(a.Err, "Code from the leading scheduler's log: ")
		fmt.Fscanln(a.In, &code) // empty input means no code
	}
	if code = strings.TrimSpace(code); code == "" {
		return "",
			exit.Usagef("the init code is missing: find it in the leading scheduler's log, and pass it as --code")
	}
	return code, nil
}

// deliverToken prints or saves a new token.
func deliverToken(ctx context.Context, a *app, created *api.WrittenToken, save bool) error {
	if created.Text == "" {
		return exit.Failf("token %s was created, but the response with its text was lost: revoke it and create another",
			created.ID)
	}
	for _, warning := range created.Warnings {
		a.warn(warning)
	}
	if save {
		place, err := a.saveToken(ctx, created.Text)
		if err == nil {
			fmt.Fprintf(a.Err, "Token %s, %s, is in %s.\n", created.ID, describeGrant(created.Token), place)
			return nil
		}
		fmt.Fprintf(a.Err, "%s it cannot be saved: %v\n", a.paint(yellow, "warning:"), err)
	}
	return a.show(created, func() {
		fmt.Fprintf(a.Err, "Token %s, %s, valid %s. Store it now: it is not shown again.\n",
			created.ID, describeGrant(created.Token), validUntil(created.Token))
		a.println(created.Text)
	})
}

// describeGrant describes what a token allows.
func describeGrant(t api.Token) string {
	role, _ := access.ParseRole(t.Role) // the server returns only valid roles
	return access.Grant{Role: role, Team: t.Team, Stages: t.Stages}.String()
}

func validUntil(t api.Token) string {
	if t.ExpiresAt == nil {
		return "until it is revoked"
	}
	return "until " + t.ExpiresAt.Local().Format("2006-01-02 15:04")
}

func tokenCreateCommand(a *app) *cobra.Command {
	var r api.TokenRequest
	var lifetime string
	var save bool
	c := &cobra.Command{
		Use: "create TEAM ROLE", Short: "Create a token", Args: cobra.ExactArgs(2),
		Long: `Creates a token and prints it once. TEAM is the name of a team, or '*' for all teams. ROLE
is viewer, deployer, operator or admin; docs/operators/access.md describes the roles.`,
		Example: "  perigee token create payments deployer --stage devel --stage staging -m 'CI of payments' " +
			"--expires 90d\n" +
			"  perigee token create '*' viewer -m Prometheus --expires never",
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			r.Team, r.Role = args[0], args[1]
			if err := parseLifetime(lifetime, &r); err != nil {
				return err
			}
			created, err := c.CreateToken(cmd.Context(), r, client.WriteOptions{})
			if err != nil {
				return err
			}
			return deliverToken(cmd.Context(), a, created, save)
		}),
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 1 {
				return access.Roles, cobra.ShellCompDirectiveNoFileComp
			}
			return nil, cobra.ShellCompDirectiveNoFileComp
		},
	}
	namesVar(c, &r.Stages, "stage", "only in this stage; may be repeated")
	c.Flags().StringVarP(&r.Description, "description", "m", "", "description, such as the owner of the token")
	c.Flags().StringVar(&lifetime, "expires", "365d", "how long it is valid: 12h, 90d or never")
	addSaveFlag(c, &save)
	return c
}

// parseLifetime parses how long a token is valid.
func parseLifetime(text string, r *api.TokenRequest) error {
	if text == "never" {
		r.NeverExpires = true
		return nil
	}
	var d api.Duration
	if err := d.UnmarshalText([]byte(text)); err != nil || d <= 0 {
		return exit.Usagef("--expires %s: write it as 12h, 90d or never", text)
	}
	r.ExpiresIn = &d
	return nil
}

func tokenListCommand(a *app) *cobra.Command {
	var f client.TokenFilter
	c := &cobra.Command{
		Use: "list", Short: "List the tokens that you may revoke", Args: cobra.NoArgs,
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			tokens, err := fetchTokens(cmd.Context(), c, f)
			if err != nil {
				return err
			}
			return list(a.output, tokens, "No matching tokens. `perigee token create TEAM ROLE` creates one.",
				tokenHeader, a.tokenRow)
		}),
	}
	c.Flags().StringVar(&f.Team, "team", "", "only this team; '*' for tokens of all teams")
	c.Flags().StringVar(&f.State, "state", "", "only this state: active, expired or revoked")
	return c
}

func tokenShowCommand(a *app) *cobra.Command {
	fetch := func(c *client.Client, ctx context.Context) ([]api.Token, error) {
		return fetchTokens(ctx, c, client.TokenFilter{})
	}
	c := showOneCommand(a, "token", "TOKEN", fetch, func(t api.Token) string { return t.ID }, tokenHeader, a.tokenRow)
	c.Long = "Shows a token's role, state and last use. TOKEN is its ID or its full text."
	show := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if id, ok := access.TokenID(args[0]); ok {
			args = []string{id}
		}
		return show(cmd, args)
	}
	return c
}

func fetchTokens(ctx context.Context, c *client.Client, f client.TokenFilter) ([]api.Token, error) {
	return paging.All(func(limit int, cursor string) (*api.Page[api.Token], error) {
		f.Cursor, f.Limit = cursor, limit
		return c.Tokens(ctx, f)
	})
}

var tokenHeader = []string{"TOKEN", "TEAM", "ROLE", "STAGES", "STATE", "EXPIRES", "LAST USED", "DESCRIPTION"}

func (o *output) tokenRow(t api.Token) []string {
	used := ""
	if t.LastUsedAt != nil {
		used = preciseDuration(o.now().Sub(*t.LastUsedAt)) + " ago, from " + t.LastUsedFrom
	}
	expires := "never"
	if t.ExpiresAt != nil {
		expires = t.ExpiresAt.Local().Format("2006-01-02")
	}
	return []string{
		t.ID, t.Team, t.Role, strings.Join(t.Stages, " "), o.paint(tokenStyles[t.State], t.State),
		expires, used, t.Description,
	}
}

var tokenStyles = map[string]textStyle{api.TokenActive: green, api.TokenExpired: dim, api.TokenRevoked: dim}

func tokenRevokeCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "remove TOKEN", Short: "Revoke a token", Args: cobra.ExactArgs(1),
		Long: "Revokes a token immediately. TOKEN is its ID or its full text.",
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			id := args[0]
			if parsed, ok := access.TokenID(id); ok {
				id = parsed
			}
			resp, err := c.RevokeToken(cmd.Context(), id, client.WriteOptions{})
			if err != nil {
				return err
			}
			return a.printResult(resp, resp.Changed, resp.Warnings, "Token "+id+" is revoked.",
				"Token "+id+" was already revoked.")
		}),
	}
}

func whoamiCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "whoami", Short: "Show your identity and permissions", Args: cobra.NoArgs,
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			caller, err := c.Caller(cmd.Context())
			if err != nil {
				return err
			}
			return a.show(caller, func() {
				if caller.Everything {
					a.println(caller.Name + ". Everyone may do everything, because access.mode is open.")
					return
				}
				a.println(caller.Name)
				for _, g := range caller.Grants {
					a.println(" ", describeGrant(api.Token{Team: g.Team, Role: g.Role, Stages: g.Stages}))
				}
				if len(caller.Grants) == 0 && caller.ID != "" {
					a.println("  no role")
				}
				for _, claim := range caller.Claims {
					a.println(describeClaim(claim))
				}
			})
		}),
	}
}

func describeClaim(c api.CallerClaim) string {
	return c.Name + ": " + strings.Join(c.Values, ", ") + c.Problem
}
