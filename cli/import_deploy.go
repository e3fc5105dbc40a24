package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/perigee-sched/perigee/migrate"
)

// importDeployFlags are the flags with which an import deploys its jobs.
type importDeployFlags struct {
	enabled, keepsFiles bool
	accepted            []string
	deployFlags
}

func (f *importDeployFlags) add(c *cobra.Command) {
	var others []string
	c.Flags().VisitAll(func(flag *pflag.Flag) { others = append(others, flag.Name) })
	c.Flags().BoolVar(&f.enabled, "deploy", false,
		"deploy the jobs, or none if any needs attention (exit status 3); keeps the files only with --dir")
	c.Flags().StringArrayVar(&f.accepted, "accept", nil,
		"with --deploy, a `SUBJECT` of the report that you have dealt with, such as 'fetch[0]'; may be repeated")
	f.addSubmitFlags(c)
	var own []*pflag.Flag
	c.Flags().VisitAll(func(flag *pflag.Flag) {
		if flag.Name != "deploy" && !slices.Contains(others, flag.Name) {
			own = append(own, flag)
		}
	})
	c.PreRunE = func(*cobra.Command, []string) error {
		f.keepsFiles = c.Flags().Changed("dir")
		if i := slices.IndexFunc(own, func(flag *pflag.Flag) bool { return flag.Changed }); i >= 0 && !f.enabled {
			return usageErrorf("--%s needs --deploy", own[i].Name)
		}
		return nil
	}
}

// run writes the job files, and deploys them together unless the report has an open issue.
func (f *importDeployFlags) run(ctx context.Context, a *app, dir, source string, jobs []*migrate.Job) (err error) {
	if !f.keepsFiles {
		if dir, err = os.MkdirTemp("", "perigee-import-"); err != nil {
			return failuref("%v", err)
		}
		defer os.RemoveAll(dir)
	}
	if _, err := migrate.Write(dir, source, jobs); err != nil {
		return failuref("%v", err)
	}
	var issues, paths []string
	for _, j := range jobs {
		paths = append(paths, filepath.Join(dir, j.File))
		for _, n := range j.Notes {
			line := fmt.Sprintf("  %s: %s: %s", j.Spec.Job, n.Subject, strings.ReplaceAll(n.Detail, "**", ""))
			if n.NeedsAttention() && !slices.Contains(f.accepted, n.Subject) && !slices.Contains(issues, line) {
				issues = append(issues, line)
			}
		}
	}
	if len(issues) > 0 {
		return &exitError{code: codeInvalid, err: errors.New("nothing is deployed, because these need attention:\n" +
			strings.Join(issues, "\n") + "\nChange the definition, or pass --accept with each subject that you have " +
			"dealt with: the text after the job's name")}
	}
	return deployFiles(ctx, a, paths, f.deployFlags)
}
