package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/cron"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/config"
)

func validateCommand(a *app) *cobra.Command {
	var f fileFlags
	var allStages bool
	c := &cobra.Command{
		Use: "validate FILE...", Short: "Check job files without deploying them", Args: f.requireAny,
		Long: `Checks job files, without a scheduler or a network. It checks all stages, unless --stage
chooses one. A directory stands for all job files in it and below.`,
		Example:           "  perigee validate jobs/*.yaml --set githash=0000000",
		ValidArgsFunction: completeFiles,
		RunE: func(_ *cobra.Command, args []string) error {
			if allStages && f.stage != "" {
				return exit.Usagef("--stage chooses one stage, --all-stages takes all: leave out one of them")
			}
			o := f.options(a.In)
			o.AllStages = o.Stage == ""
			m, err := readManifest(a.output, f.paths(args), o)
			if a.isJSON() {
				return printValidity(a.output, m, err)
			}
			if err != nil {
				return err
			}
			printValid(a.output, m.Jobs)
			for _, p := range m.Pools {
				a.printf("%s is valid: %s, a pool with %s\n", p.File, p.Name, p.Describe())
			}
			return nil
		},
	}
	f.add(c)
	c.Flags().BoolVar(&allStages, "all-stages", false, "check every stage (the default)")
	return c
}

// printValid lists the valid jobs. For files with many jobs, it only prints their number.
func printValid(o *output, jobs []config.Job) {
	const maxListed = 20
	inFile := map[string]int{}
	for _, j := range jobs {
		inFile[j.File]++
	}
	for _, j := range jobs {
		for _, warning := range j.Spec.Warnings() {
			o.warn(j.Spec.Job + ": " + warning)
		}
		switch n := inFile[j.File]; {
		case n > maxListed:
			o.printf("%s is valid: %d jobs\n", j.File, n)
			inFile[j.File] = 0
		case n > 0:
			o.printf("%s is valid: %s, a %s%s\n", j.File, j.Spec.Job, kindLabel(j.Spec.Kind), scheduleSuffix(j.Spec))
		}
	}
}

func kindLabel(k api.Kind) string {
	if k == api.KindBatch {
		return "batch job"
	}
	return string(k)
}

// scheduleSuffix describes when a cron job runs, so that users can check its expression.
func scheduleSuffix(spec api.Spec) string {
	sch := spec.WithDefaults().Schedule
	if sch == nil {
		return ""
	}
	return fmt.Sprintf(" that runs %s (%s, %s)", cron.Describe(sch.Cron), sch.Cron, sch.Zone)
}

// validity is the JSON output of validate.
type validity struct {
	Valid    bool          `json:"valid"`
	Jobs     []validJob    `json:"jobs"`
	Pools    []validPool   `json:"pools,omitempty"`
	Problems []fileProblem `json:"problems"`
}

type validPool struct {
	Name   string   `json:"pool"`
	Slots  int      `json:"slots"`
	Stages []string `json:"stages,omitempty"`
	File   string   `json:"file"`
	Line   int      `json:"line"`
}

type validJob struct {
	Job      string   `json:"job"`
	Kind     string   `json:"kind"`
	Stage    string   `json:"stage"`
	Confirm  bool     `json:"confirm"`
	File     string   `json:"file"`
	Line     int      `json:"line"`
	Warnings []string `json:"warnings,omitempty"`
}

// fileProblem is one problem. For a problem with a flag, File is empty and Where names the flag.
type fileProblem struct {
	Where   string   `json:"where"`
	File    string   `json:"file,omitempty"`
	Line    int      `json:"line,omitempty"`
	Column  int      `json:"column,omitempty"`
	Path    string   `json:"path,omitempty"`
	Message string   `json:"message"`
	Source  string   `json:"source,omitempty"`
	Context []string `json:"context,omitempty"`
}

// printValidity prints the result as JSON.
func printValidity(o *output, m *config.Manifest, err error) error {
	v := validity{Valid: err == nil, Jobs: []validJob{}, Problems: []fileProblem{}}
	for _, p := range m.Pools {
		v.Pools = append(v.Pools, validPool(p))
	}
	for _, j := range m.Jobs {
		v.Jobs = append(v.Jobs, validJob{
			Job:      j.Spec.Job,
			Kind:     string(j.Spec.Kind),
			Stage:    j.Stage,
			Confirm:  j.Confirm,
			File:     j.File,
			Line:     j.Line,
			Warnings: append(j.Spec.Warnings(), j.Warnings...),
		})
	}
	var configErr *config.Error
	if err != nil && !errors.As(err, &configErr) {
		return err
	}
	if configErr != nil {
		for _, p := range configErr.Problems {
			v.Problems = append(v.Problems, fileProblem{Where: p.Where, File: p.File, Line: p.Line, Column: p.Column,
				Path: p.Path, Message: p.Message, Source: p.Source, Context: p.Context})
		}
	}
	if printErr := o.printJSON(v); printErr != nil || err == nil {
		return printErr
	}
	return &exit.Error{Code: exit.Invalid, Err: err, Quiet: true}
}
