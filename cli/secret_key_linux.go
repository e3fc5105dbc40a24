package cli

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/scheduler/auth/secrets"
)

const keyWarning = `Copy this file to every scheduler, and keep another copy in a safe place, apart from backups:
they have the secrets only encrypted. If all copies of the file are lost, so are all stored
secrets, and somebody has to set each of them again.
`

func secretKeyCommand(a *app) *cobra.Command {
	var add bool
	c := &cobra.Command{
		Use: "key FILE", Short: "Make the key that encrypts stored secrets", Args: cobra.ExactArgs(1),
		Long: `Makes a file with the key that encrypts stored secrets, for secrets.key in the configuration of the
schedulers. ` + keyWarning + `
To replace the key, add a new key with --add, and copy the file to every scheduler. Only then
run ` + "`perigee secret reseal`" + `, whose help lists all steps.`,
		Example: "  perigee secret key /etc/perigee/secrets.key\n" +
			"  perigee secret key /etc/perigee/secrets.key --add",
		RunE: func(_ *cobra.Command, args []string) error {
			path := args[0]
			if _, err := os.Stat(path); err == nil && !add {
				return exit.Failf("%s exists, and stored secrets may need it: --add puts a new key before those in it",
					path)
			}
			id, err := secrets.AddKey(path)
			if err != nil {
				return exit.Failf("%v", err)
			}
			return a.show(map[string]string{"key": id, "file": path}, func() {
				a.printf("%s has the new key %s.\n%s", path, id, keyWarning)
			})
		},
	}
	c.Flags().BoolVar(&add, "add", false, "put the new key before those in an existing file")
	return c
}
