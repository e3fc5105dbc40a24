package cli

import (
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"
	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

func identityCommand(a *app) *cobra.Command {
	show := a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
		issuer, err := c.Issuer(cmd.Context())
		if err != nil {
			return err
		}
		return a.show(issuer, func() { printIssuer(a.output, issuer) })
	})
	c := &cobra.Command{
		Use: "identity", Short: "Manage the keys and roles of tasks' identity tokens",
		Long: `Tasks of jobs with "identity" get short-lived tokens that clouds, Vault and Perigee's API
accept in place of stored credentials. See docs/users/identity.md.`,
	}
	c.AddCommand(&cobra.Command{Use: "show", Short: "Show the issuer and its keys", Args: cobra.NoArgs, RunE: show},
		identityExportCommand(a), signingKeyCommand(a), jobGrantCommand(a))
	return c
}

func printIssuer(o *output, issuer *api.Issuer) {
	if issuer.URL == "" {
		o.println("Workload identity is not configured: an operator sets identity.issuer.")
		return
	}
	o.println("Issuer", issuer.URL)
	if issuer.Problem != "" {
		o.println(o.paint(red, issuer.Problem))
	}
	if issuer.Unreachable != "" {
		o.println(o.paint(yellow, "The leader cannot read the keys there: "+issuer.Unreachable))
	}
	printSection(o, issuer.Keys, signingKeyHeader, o.signingKeyRow)
}

func identityExportCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "export DIR", Short: "Write the discovery document and public keys for static hosting",
		Long: `Writes the two files that verifiers read into DIR/.well-known. Serve DIR at identity.issuer,
and export again whenever a key was created or removed. The files have no secrets.`,
		Example: "  perigee identity export site", Args: cobra.ExactArgs(1),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			documents, err := c.IssuerDocuments(cmd.Context())
			if err != nil {
				return err
			}
			var files []string
			for _, path := range []string{api.IssuerKeysPath, api.IssuerDiscoveryPath} {
				file := filepath.Join(args[0], path)
				if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
					return err
				}
				if err := renameio.WriteFile(file, documents[path], 0o644); err != nil {
					return err
				}
				files = append(files, file)
			}
			return a.show(files, func() { a.printf("Wrote %s and %s.\n", files[0], files[1]) })
		}),
	}
}
