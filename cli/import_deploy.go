package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/perigee-sched/perigee/cli/exit"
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
			return exit.Usagef("--%s needs --deploy", own[i].Name)
		}
		return nil
	}
}

// run writes the job files, and deploys them together unless the report has an open issue.
func (f *importDeployFlags) run(ctx context.Context, a *app, dir, source string, jobs []*migrate.Job) (err error) {
	if !f.keepsFiles {
		if dir, err = os.MkdirTemp("", "perigee-import-"); err != nil {
			return exit.Failf("%v", err)
		}
		defer os.RemoveAll(dir)
	}
	if _, err := migrate.Write(dir, source, jobs); err != nil {
		return exit.Failf("%v", err)
	}
	if err := f.review(a.Err, jobs); err != nil {
		return err
	}
	var paths []string
	for _, j := range jobs {
		paths = append(paths, filepath.Join(dir, j.File))
	}
	f.keepsOtherProjects = !slices.Contains(f.accepted, projectSubject)
	return deployFiles(ctx, a, paths, f.deployFlags)
}

// review prints the differences, since the report may not be kept. It fails if one of them has to be accepted first.
func (f *importDeployFlags) review(log io.Writer, jobs []*migrate.Job) error {
	isOpen := func(n migrate.Note) bool { return n.BlocksDeploy() && !slices.Contains(f.accepted, n.Subject) }
	printNotes := func(heading string, selects func(migrate.Note) bool) {
		if lines, _ := migrate.Summarize(jobs, selects); lines != "" {
			fmt.Fprint(log, heading, ":\n", lines)
		}
	}
	printNotes("Changed", func(n migrate.Note) bool { return n.Urgency == migrate.Changed })
	printNotes("Accepted", func(n migrate.Note) bool { return n.BlocksDeploy() && !isOpen(n) })
	printNotes("The deploy requires", func(n migrate.Note) bool { return n.Urgency == migrate.Prepare })
	lines, subjects := migrate.Summarize(jobs, isOpen)
	if lines == "" {
		return nil
	}
	for i, subject := range subjects {
		subjects[i] = "--accept " + shellQuote(subject)
	}
	return &exit.Error{Code: exit.Invalid, Err: errors.New("nothing is deployed, because these need attention:\n" +
		lines + "Change the definition, or add the flags of those that you have dealt with:\n  " +
		strings.Join(subjects, " "))}
}
