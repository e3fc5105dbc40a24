package cli

import (
	"context"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/confirm"
)

func signingKeyCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use: "key", Short: "List and rotate the keys that sign identity tokens",
	}
	c.AddCommand(signingKeyListCommand(a), signingKeyShowCommand(a), signingKeyCreateCommand(a),
		signingKeyChange{use: "activate KEY", short: "Sign with the pending key now", state: "active",
			question: "Sign with %s now? Verifiers that do not have it yet will reject new tokens.",
			apply:    (*client.Client).ActivateSigningKey}.command(a),
		signingKeyChange{use: "remove KEY", short: "Remove a pending or retired key", state: "removed",
			question: "Remove %s? Its tokens are revoked, also those that tasks have not renewed yet.",
			apply:    (*client.Client).RemoveSigningKey}.command(a))
	return c
}

var signingKeyHeader = []string{"KEY", "STATE", "CREATED", "BY", "NEXT"}

func (o *output) signingKeyRow(k api.SigningKey) []string {
	next := ""
	switch {
	case k.ActivatesAt != nil:
		next = "signs from " + o.clock(*k.ActivatesAt)
	case k.ExpiresAt != nil:
		next = "is removed at " + o.clock(*k.ExpiresAt)
	case k.State == api.SigningKeyPending:
		next = "waits until the issuer's URL serves it"
	}
	return []string{k.ID, string(k.State), o.ago(k.CreatedAt), k.CreatedBy, next}
}

func signingKeyListCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the signing keys", Args: cobra.NoArgs,
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			issuer, err := c.Issuer(cmd.Context())
			if err != nil {
				return err
			}
			return list(a.output, issuer.Keys, "There are no signing keys. `perigee identity show` says why.",
				signingKeyHeader, a.signingKeyRow)
		}),
	}
}

func signingKeyShowCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "show KEY", Short: "Show a signing key", Args: cobra.ExactArgs(1),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			issuer, err := c.Issuer(cmd.Context())
			if err != nil {
				return err
			}
			for i, k := range issuer.Keys {
				if k.ID == args[0] {
					return a.show(k, func() {
						printList(a.output, issuer.Keys[i:i+1], "", signingKeyHeader, a.signingKeyRow)
					})
				}
			}
			return &api.Problem{Status: http.StatusNotFound, Detail: "there is no signing key " + args[0]}
		}),
	}
}

func signingKeyCreateCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "create", Short: "Create the next signing key, which starts a rotation", Args: cobra.NoArgs,
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			issuer, err := c.CreateSigningKey(cmd.Context(), client.WriteOptions{})
			if err != nil {
				return err
			}
			k := issuer.Keys[len(issuer.Keys)-1]
			return a.show(k, func() {
				a.printf("Signing key %s is %s.\n", k.ID, k.State)
				if k.State == api.SigningKeyPending {
					a.printf("It signs once %s has served it for identity.rotation_delay.\n", issuer.URL)
				}
				a.println("With static hosting, upload the files of `perigee identity export` now.")
			})
		}),
	}
}

// signingKeyChange is a command that changes a key after a confirmation.
type signingKeyChange struct {
	use, short, question, state string

	apply func(*client.Client, context.Context, string, client.WriteOptions) (*api.Changed, error)
}

func (s signingKeyChange) command(a *app) *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use: s.use, Short: s.short, Args: cobra.ExactArgs(1),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if err := a.confirm(yes, fmt.Sprintf(s.question, args[0])); err != nil {
				return err
			}
			resp, err := s.apply(c, cmd.Context(), args[0], client.WriteOptions{})
			if err != nil {
				return err
			}
			return a.show(resp, func() { a.printf("Signing key %s is %s.\n", args[0], s.state) })
		}),
	}
	confirm.AddFlag(c, &yes, "do not ask for confirmation")
	return c
}
