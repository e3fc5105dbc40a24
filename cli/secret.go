package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/english"
)

func secretCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use: "secret", Short: "Store secrets for jobs, such as passwords and keys",
		Long: `Stores secrets for the jobs of a team. A job file names them as database#password, and never has
their values. Stored values cannot be displayed.

shop/database is for all jobs of the team shop. If there is a shop/prod/database, jobs of the
stage prod use that instead, so the same job file works in all stages.`,
	}
	c.AddCommand(secretSetCommand(a), secretUnsetCommand(a), secretRollbackCommand(a), secretListCommand(a),
		secretShowCommand(a), secretRemoveCommand(a), secretKeyCommand(a), secretResealCommand(a))
	return c
}

// completeSecrets completes the first argument with names of stored secrets.
func completeSecrets(a *app) completion {
	return completeFirst(a, func(ctx context.Context, c *client.Client) (names []string) {
		all, _ := c.Secrets(ctx, "") // on error, there is nothing to complete
		for _, s := range all {
			names = append(names, s.Name)
		}
		return names
	})
}

func secretSetCommand(a *app) *cobra.Command {
	var r api.SecretRequest
	c := &cobra.Command{
		Use: "set NAME FIELD=VALUE...", Short: "Set fields of a secret", Args: cobra.MinimumNArgs(2),
		Long: `Makes a new version of a secret, in which other fields stay as they are. Jobs get it at the next
start of their tasks, or by a deploy that begins now if they say on_change: deploy.

VALUE is - to type it, or to read it from standard input; @FILE to read a file; or the value itself,
which your shell keeps in its history. One line of text on standard input loses its line ending;
everything else is stored byte for byte.

The secret called logins has the logins for registries and for the hosts that artifacts come from:
a field for each host, with user:password or a token.`,
		Example: "  perigee secret set shop/database username=shop password=-\n" +
			"  perigee secret set shop/prod/tls cert=@cert.pem key=@key.pem\n" +
			"  pass show registry | perigee secret set shop/logins registry.example.com=-",
		ValidArgsFunction: completeSecrets(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if err := a.readSecrets(args[0], args[1:], &r); err != nil {
				return err
			}
			return a.writeSecret(cmd, c, args[0], r)
		}),
	}
	c.Flags().BoolVar(&r.Only, "only", false, "leave out all fields that are not named")
	forceSecretFlag(c, &r.Force)
	return c
}

func forceSecretFlag(c *cobra.Command, force *bool) {
	c.Flags().BoolVar(force, "force", false,
		"proceed even if jobs or repositories use the removed fields; they wait until those are set again")
}

func secretUnsetCommand(a *app) *cobra.Command {
	var r api.SecretRequest
	c := &cobra.Command{
		Use: "unset NAME FIELD...", Short: "Remove fields of a secret", Args: cobra.MinimumNArgs(2),
		Long: "Makes a new version of a secret without some fields. This is rejected while a job or a Git " +
			"repository uses them.", Example: "  perigee secret unset shop/database old-password",
		ValidArgsFunction: completeSecrets(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			r.Unset = args[1:]
			return a.writeSecret(cmd, c, args[0], r)
		}),
	}
	forceSecretFlag(c, &r.Force)
	return c
}

func (a *app) writeSecret(cmd *cobra.Command, c *client.Client, name string, r api.SecretRequest) error {
	written, err := c.SetSecret(cmd.Context(), name, r, client.WriteOptions{})
	if err != nil {
		return err
	}
	return a.show(written, func() {
		if !written.Changed {
			a.printf("%s has these values already, in version %d: nothing was changed.\n", name, written.Version)
			return
		}
		a.printf("Stored %s (version %d).\n", name, written.Version)
		a.printSecretUsers(cmd.Context(), c, written.Users)
	})
}

func secretRollbackCommand(a *app) *cobra.Command {
	var r api.SecretRollbackRequest
	c := &cobra.Command{
		Use: "rollback NAME", Short: "Return a secret to the values of an earlier version", Args: cobra.ExactArgs(1),
		Long: `Stores the values of an earlier version as a new version, by default those of the version before
the newest. Jobs of every kind get it like any new version. perigee secret show lists the
versions that are kept.

It is safe to repeat. Without --to, it changes nothing if the newest version is already a
rollback: for an hour it exits with 0, and later it is refused.`,
		Example:           "  perigee secret rollback shop/database\n  perigee secret rollback shop/prod/tls --to 4",
		ValidArgsFunction: completeSecrets(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if cmd.Flags().Changed("to") && r.To == 0 {
				return exit.Usagef("--to is 0, but versions begin at 1: `perigee secret show %s` lists them", args[0])
			}
			written, err := c.RollBackSecret(cmd.Context(), args[0], r, client.WriteOptions{})
			if err != nil {
				return err
			}
			return a.show(written, func() {
				if !written.Changed {
					a.printf("%s has the values of version %d already: nothing was changed. "+
						"`perigee secret show %s` lists the versions for --to.\n", args[0], written.Restores, args[0])
					return
				}
				a.printf("Stored %s (version %d), with the values of version %d.\n",
					args[0], written.Version, written.Restores)
				a.printSecretUsers(cmd.Context(), c, written.Users)
			})
		}),
	}
	c.Flags().Uint32Var(&r.To, "to", 0, "restore this `VERSION` instead of the one before the newest")
	forceSecretFlag(c, &r.Force)
	return c
}

// printSecretUsers says when jobs get a new version of a secret.
func (a *app) printSecretUsers(ctx context.Context, c *client.Client, users []api.SecretUser) {
	var deployed, later []string
	for _, u := range users {
		switch {
		case u.Waits != "":
			a.printf("It is not deployed to %s yet: %s.\n", u.Job, u.Waits)
		case u.Deploys:
			deployed = append(deployed, u.Job)
		default:
			later = append(later, u.Job)
		}
	}
	if len(deployed) > 0 {
		a.printf("It is deployed to %s.\n", strings.Join(deployed, ", "))
	}
	if len(later) > 0 {
		a.printf("Tasks of %s get it when they start%s.\n", strings.Join(later, ", "), bounceHint(ctx, c, later))
	}
}

// bounceHint suggests a bounce for the first of the jobs that is a service, since no others can be bounced.
func bounceHint(ctx context.Context, c *client.Client, jobs []string) string {
	for _, name := range jobs {
		if j, err := c.Job(ctx, name); err == nil && j.Kind == api.KindService {
			return fmt.Sprintf("; `perigee bounce %s` restarts those of that service", name)
		}
	}
	return ""
}

func secretListCommand(a *app) *cobra.Command {
	var team string
	c := &cobra.Command{
		Use: "list [TEAM]", Short: "List secrets, without their values", Args: cobra.MaximumNArgs(1),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if team != "" && len(args) > 0 {
				return exit.Usagef("TEAM and --team exclude each other: leave one out")
			}
			all, err := c.Secrets(cmd.Context(), team+strings.Join(args, ""))
			if err != nil {
				return err
			}
			return a.show(all, func() {
				if len(all) == 0 {
					a.println("There are no secrets: `perigee secret set NAME FIELD=-` stores one.")
					return
				}
				t := a.table("SECRET", "FIELDS", "VERSION", "CHANGED", "BY", "USED BY")
				for _, s := range all {
					v, users := s.Versions[0], make([]string, len(s.Users))
					for i, u := range s.Users {
						users[i] = u.Job
					}
					for _, name := range s.Repositories {
						users = append(users, "repository "+name)
					}
					t.Add(s.Name, strings.Join(v.Fields, ", "), fmt.Sprint(v.Version), a.ago(v.At), v.By,
						strings.Join(users, ", "))
				}
				t.print()
				a.warnUnreadableSecrets(all...)
			})
		}),
	}
	c.Flags().StringVar(&team, "team", "", "only this team")
	return c
}

// warnUnreadableSecrets warns of secrets that the scheduler cannot read.
func (a *app) warnUnreadableSecrets(all ...api.StoredSecret) {
	for _, s := range all {
		if s.Problem != "" {
			a.warn(s.Name + ": " + s.Problem)
		}
	}
}

func secretShowCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "show NAME", Short: "Show the fields, versions and users of a secret, without its values",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeSecrets(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			s, err := c.Secret(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return a.show(s, func() {
				a.printf("%s has %s.\n", s.Name, strings.Join(s.Versions[0].Fields, ", "))
				for _, name := range s.Repositories {
					a.printf("The repository %s uses it.\n", name)
				}
				a.warnUnreadableSecrets(*s)
				printSection(a.output, s.Versions, []string{"VERSION", "SET", "WHEN", "BY"},
					func(v api.SecretVersion) []string {
						set := strings.Join(v.Changed, ", ")
						if v.Restores != 0 {
							set = strings.TrimSpace(fmt.Sprintf("%s (rollback to %d)", set, v.Restores))
						}
						return []string{fmt.Sprint(v.Version), set, a.clock(v.At), v.By}
					})
				printSection(a.output, s.Users, []string{"USED BY", "FIELDS", "TASKS HAVE", "NEW VERSIONS"},
					func(u api.SecretUser) []string {
						delivery := "at start"
						if u.Deploys {
							delivery = cmp.Or(u.Waits, "deployed")
						}
						return []string{u.Job, strings.Join(u.Fields, ", "), versionsText(u.Versions), delivery}
					})
			})
		}),
	}
}

func versionsText(versions []uint32) string {
	if len(versions) == 0 {
		return "no tasks"
	}
	return "version " + strings.Join(slices.Collect(func(yield func(string) bool) {
		for _, v := range versions {
			if !yield(fmt.Sprint(v)) {
				return
			}
		}
	}), ", ")
}

func secretRemoveCommand(a *app) *cobra.Command {
	var force bool
	c := &cobra.Command{
		Use: "remove NAME", Short: "Remove a secret with all its versions", Args: cobra.ExactArgs(1),
		Long: "Removes a secret with all its versions. This is rejected while jobs or Git " +
			"repositories use it.",
		ValidArgsFunction: completeSecrets(a),
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			changed, err := c.RemoveSecret(cmd.Context(), args[0], force, client.WriteOptions{})
			if err != nil {
				return err
			}
			return a.show(changed, func() { a.printf("%s is removed.\n", args[0]) })
		}),
	}
	forceSecretFlag(c, &force)
	return c
}

func secretResealCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "reseal", Short: "Encrypt all secrets with the first key of the file", Args: cobra.NoArgs,
		Long: `For example, to replace the key that encrypts stored secrets:

  1. Add a new key:  perigee secret key /etc/perigee/secrets.key --add
  2. Copy the key file to every scheduler, and to your safe place.
  3. Encrypt the stored secrets with the new key:  perigee secret reseal
  4. Wait until all tasks that use secrets have restarted, and for at least the
     scheduler setting identity.ttl.
  5. Remove the old key's line from the key file on every scheduler.

The key file is the one that the scheduler setting secrets.key names. reseal uses the
first key in that file, which is the newest. A backup from before step 3 still needs the
old key, so keep a copy of the old key for as long as you keep such backups.`,
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			done, err := c.ResealSecrets(cmd.Context(), client.WriteOptions{})
			if err != nil {
				return err
			}
			return a.show(done, func() {
				a.printf("All secrets are encrypted with the key %s; %s changed.\n",
					done.Key, english.Count(done.Count, "value"))
			})
		}),
	}
}
