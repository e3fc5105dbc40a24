package cli

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/scaffold"
	"github.com/perigee-sched/perigee/config"
)

// fileFlags are the flags of commands that read job files.
type fileFlags struct {
	stage     string
	set       []string
	files     []string
	flagPaths []string    // job files given by flag, as in other tools
	recall    recallFlags // only for commands that talk to a scheduler
}

func (f *fileFlags) add(c *cobra.Command) {
	c.Flags().StringVar(&f.stage, "stage", "", "`STAGE` to use, if the file has stages")
	c.Flags().StringArrayVar(&f.set, "set", nil, "set a variable of the file, as `NAME=VALUE`; may be repeated")
	c.Flags().StringArrayVar(&f.files, "set-file", nil,
		"set variables from a YAML or JSON `FILE`; may be repeated, --set takes precedence")
	c.Flags().StringArrayVarP(&f.flagPaths, "file", "f", nil, "a job `FILE`, the same as without the flag")
	must(c.Flags().MarkHidden("file"))
	must(c.MarkFlagFilename("file", "yaml", "yml"))
	must(c.RegisterFlagCompletionFunc("stage",
		func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			var stages []string
			for _, path := range args {
				stages = append(stages, config.Stages(path)...)
			}
			return stages, cobra.ShellCompDirectiveNoFileComp
		}))
}

// paths returns the job files on a command line.
func (f *fileFlags) paths(args []string) []string { return append(slices.Clone(args), f.flagPaths...) }

// requireAny is a cobra argument validator that requires at least one job file.
func (f *fileFlags) requireAny(_ *cobra.Command, args []string) error {
	if len(f.paths(args)) == 0 {
		return exit.Usagef("needs a job file")
	}
	return nil
}

func (f *fileFlags) options(stdin io.Reader) config.Options {
	return config.Options{Stage: f.stage, Set: f.set, SetFiles: f.files, Stdin: stdin}
}

// readManifest reads job files and directories, and warns of the files that it leaves out and of likely mistakes.
func readManifest(o *output, paths []string, options config.Options) (*config.Manifest, error) {
	m, err := config.Read(paths, options)
	if err != nil {
		return new(config.Manifest), err
	}
	for _, line := range m.Ignored {
		o.warn("ignored " + line)
	}
	isShown := map[string]bool{} // jobs and stages share lines of a file
	for _, j := range m.Jobs {
		for _, warning := range j.Warnings {
			if !isShown[warning] {
				isShown[warning] = true
				o.warn(warning)
			}
		}
	}
	return m, nil
}

// readSelection reads files and directories. With names, it keeps only those jobs and the pools that they use.
func (f *fileFlags) readSelection(ctx context.Context, a *app, paths, names []string) (*config.Manifest, error) {
	options := f.options(a.In)
	if err := f.recall.applyTo(ctx, a, &options); err != nil {
		return nil, err
	}
	if options.Recall != nil && len(names) > 0 {
		options.Only = func(job string) bool {
			return slices.ContainsFunc(names, func(name string) bool { return isNamed(job, name) })
		}
	}
	m, err := readManifest(a.output, paths, options)
	for _, path := range paths {
		if warning := scaffold.Outdated(ctx, path); warning != "" {
			a.warn(warning)
		}
	}
	switch {
	case err != nil:
		return nil, err
	case len(m.Jobs) == 0 && options.Only != nil:
		return nil, exit.Usagef("--only %s: the file has no such job", names[0])
	case len(m.Jobs)+len(m.Pools) == 0:
		return nil, exit.Usagef("%s has no job or pool in stage %q", strings.Join(paths, ", "), f.stage)
	case len(names) == 0:
		return m, nil
	}
	m.Jobs, err = selectJobs(m.Jobs, names)
	m.Pools = slices.DeleteFunc(m.Pools, func(p config.Pool) bool {
		return !slices.ContainsFunc(m.Jobs, func(j config.Job) bool { return p.IsUsedBy(&j.Spec) })
	})
	return m, err
}
