package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/config"
)

func renderCommand(a *app) *cobra.Command {
	var f fileFlags
	var allStages, checksums bool
	c := &cobra.Command{
		Use: "render FILE...", Short: "Print the jobs of files with all values filled in", Args: f.requireAny,
		Long: `Prints the jobs of files as a deploy would send them, with templates, stages and variables
filled in. It needs no scheduler. It does not use the network either, unless --checksums
tells it to read the checksums of sha256_from. The output is a job file; with -o json, it is
an array of specs, as the HTTP API takes them.`,
		Example:           "  perigee render checkout.yaml --stage prod --set githash=9f86d08",
		ValidArgsFunction: completeFiles,
		RunE: func(cmd *cobra.Command, args []string) error {
			if allStages && f.stage != "" {
				return exit.Usagef("--stage chooses one stage, --all-stages takes all: leave out one of them")
			}
			o := f.options(a.In)
			o.AllStages = allStages
			m, err := readManifest(a.output, f.paths(args), o)
			if err != nil {
				return err
			}
			jobs := m.Jobs
			if checksums {
				if err := a.readChecksums(cmd.Context(), jobs); err != nil {
					return err
				}
			}
			reportUnresolved(a.output, jobs)
			specs, files := make([]api.Spec, len(jobs)), make([]string, len(jobs))
			for i, j := range jobs {
				specs[i] = j.Spec
				if files[i], err = config.Render(j); err != nil {
					return err
				}
			}
			for _, p := range m.Pools {
				if files = append(files, p.Render()); a.isJSON() {
					a.warn("pool " + p.Name + " is left out: this format has only the specs of jobs")
				}
			}
			return a.show(specs, func() { a.print(strings.Join(files, "---\n")) })
		},
	}
	f.add(c)
	c.Flags().BoolVar(&allStages, "all-stages", false, "print every stage of the jobs")
	c.Flags().BoolVar(&checksums, "checksums", false, "read the checksums of sha256_from, as a deploy does")
	return c
}

// reportUnresolved reports the number of checksums missing from the output.
func reportUnresolved(o *output, jobs []config.Job) {
	n := 0
	for _, j := range jobs {
		n += len(j.Checksums)
	}
	switch {
	case n == 0:
	case n == 1:
		fmt.Fprintln(o.Err, o.paint(dim, "1 checksum is not filled in: sha256_from is read when you deploy."))
	default:
		fmt.Fprintln(o.Err,
			o.paint(dim, fmt.Sprintf("%d checksums are not filled in: sha256_from is read when you deploy.", n)))
	}
}
