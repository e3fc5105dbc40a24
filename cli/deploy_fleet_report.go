package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/fleet"
	"github.com/perigee-sched/perigee/cli/jobpattern"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// fleetReport is the JSON output of `deploy --independent`.
type fleetReport struct {
	Files  []fileReport        `json:"files"`
	Counts map[fleet.State]int `json:"counts"`
	Fleet  string              `json:"fleet"`
}

type fileReport struct {
	File   string      `json:"file"`
	Jobs   []string    `json:"jobs"`
	State  fleet.State `json:"state"`
	Deploy uint32      `json:"deploy,omitempty"`
	Group  string      `json:"group,omitempty"`
	Reason string      `json:"reason,omitempty"`
}

// report prints the summary, and returns an error unless every file has succeeded.
func (d *fleetDeploy) report(ctx context.Context) error {
	r := fleetReport{Files: []fileReport{}, Counts: map[fleet.State]int{}, Fleet: d.flags.fleet}
	for _, state := range fleet.States {
		r.Counts[state] = len(d.filesIn(state))
	}
	var warnings []jobText
	for i, f := range d.files {
		file := fileReport{File: f.jobs[0].File, State: f.State, Deploy: f.deploy, Group: f.group, Reason: d.reason(i)}
		for _, j := range f.jobs {
			file.Jobs = append(file.Jobs, j.Spec.Job)
		}
		r.Files = append(r.Files, file)
		warnings = append(warnings, f.warnings...)
	}
	for _, w := range shareTexts(warnings) {
		d.warn(english.List(w.jobs, maxNamesInLine) + ": " + w.text)
	}
	if err := d.show(r, func() { d.printSummary(r) }); err != nil {
		return err
	}
	return d.verdict(ctx)
}

// reason explains the state of a file, or returns "" if it needs no attention.
func (d *fleetDeploy) reason(file int) string {
	f, missing := d.files[file], d.queue.Missing(file)
	switch {
	case f.err != nil:
		return explainError(f.err)
	case f.State == fleet.Paused:
		return "the deploy continues after `perigee resume JOB`"
	case f.State == fleet.InProgress && f.deploy == 0 && f.group == "":
		return "the request was interrupted, and may have taken effect"
	case f.State == fleet.InProgress:
		return "the deploy continues without this command"
	case f.State != fleet.NotStarted:
		return ""
	case len(missing) > 0:
		return "needs " + d.files[missing[0]].name()
	case d.queue.HasStopped():
		return fmt.Sprintf("no file starts after %d failures", fleet.MaxFailures)
	}
	return "the command ended first"
}

// incidentals matches what differs between failures with one cause: numbers of deploys, run times, tasks and hosts.
var incidentals = lazyregexp.New(`deploy \d+|after [\d.hms]+|task \S+ of \S+ on \S+`)

// printSummary lists the files by state. Of those with one cause, only the first has its reason.
func (d *fleetDeploy) printSummary(r fleetReport) {
	var counts []string
	for _, state := range fleet.States {
		var causes []jobText
		var reasons []string
		for i, f := range r.Files {
			if f.State == state && f.Reason != "" {
				cause, reason := incidentals().ReplaceAllString(f.Reason, ""), f.Reason
				if failure := diagnosedFailure(d.files[i].err); failure != nil {
					cause, reason = failure.diagnosis.Cause, failure.summary()
				}
				causes = append(causes, jobText{d.files[i].name(), cause})
				reasons = append(reasons, reason)
			}
		}
		for _, shared := range shareTexts(causes) {
			d.printf("\n%s:\n%s", d.state(string(state)), wrapNames(shared.jobs))
			for line := range strings.SplitSeq(reasons[shared.first], "\n") {
				d.println("    " + plain.Line(line))
			}
		}
		if n := r.Counts[state]; n > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", n, d.state(string(state))))
		}
	}
	d.printf("\n%s: %s.\n", english.Count(len(d.files), "file"), strings.Join(counts, ", "))
	if undo := d.undoCommand(); undo != "" {
		d.println("To return to the earlier versions: " + undo)
	}
	d.printEarlierCounts()
}

// printEarlierCounts names the services that the command has scaled, since no rollback undoes that.
func (d *fleetDeploy) printEarlierCounts() {
	var counts []jobText
	for _, f := range d.files {
		if f.State.IsSuccess() || f.State == fleet.InProgress {
			counts = append(counts, f.earlierCounts...)
		}
	}
	for _, shared := range shareTexts(counts) {
		d.printf("To return to the earlier number of instances: perigee scale %s %s\n",
			strings.Join(shared.jobs, " "), shared.text)
	}
}

// undoCommand returns the rollback of the jobs that the command may have given a new version, or "". It includes those
// of an interrupted command that this one continues.
func (d *fleetDeploy) undoCommand() string {
	var jobs, continued []string
	for _, f := range d.files {
		if f.continuedFleet != "" && f.continuedFleet != d.flags.fleet && !slices.Contains(continued, f.continuedFleet) {
			continued = append(continued, f.continuedFleet)
		}
	}
	for _, f := range d.files {
		hasChanged := f.replacesVersion && (f.deploy != 0 || f.group != "")
		for _, j := range f.jobs {
			if hasChanged || len(continued) > 0 {
				jobs = append(jobs, j.Spec.Job)
			}
		}
	}
	if len(jobs) == 0 {
		return ""
	}
	fleets := strings.Join(append(continued, d.flags.fleet), " --fleet ")
	return fmt.Sprintf("perigee rollback '%s' --fleet %s", jobpattern.Covering(jobs), fleets)
}

// verdict returns the command's error, which says what repeating it would do.
func (d *fleetDeploy) verdict(ctx context.Context) error {
	open := slices.DeleteFunc(slices.Clone(d.files), func(f *fleetFile) bool { return f.State.IsSuccess() })
	if len(open) == 0 {
		return nil
	}
	text := fmt.Sprintf("%d of %s %s not deployed", len(open), english.Count(len(d.files), "file"),
		english.Agree(len(open), "is", "are"))
	superseded := d.filesIn(fleet.Superseded)
	if len(superseded) < len(open) {
		text += "\nRun the command again to continue. It tries failed files last."
	}
	if slices.ContainsFunc(open, func(f *fleetFile) bool { return exitCode(f.err) == exit.DeployFailed }) {
		text += "\nA job that has kept its failed spec is not deployed again. Its instances restart after their " +
			"backoff, or at once with `perigee bounce`."
	}
	if len(superseded) > 0 {
		text += fmt.Sprintf("\nThe newer change of %s stays. To keep it, put it into the file. "+
			"To replace it, run the command with --again.",
			english.ListFunc(superseded, maxNamesInLine, (*fleetFile).name))
	}
	if overtaken := slices.DeleteFunc(superseded, (*fleetFile).hasHadSpec); len(overtaken) > 0 {
		text += fmt.Sprintf("\nEven a run without --again replaces the change of %s, which never got this spec.",
			english.ListFunc(overtaken, maxNamesInLine, (*fleetFile).name))
	}
	return &exit.Error{Code: d.failureCode(ctx), Err: errors.New(text)}
}

// failureCode returns the exit status of the worst outcome.
func (d *fleetDeploy) failureCode(ctx context.Context) int {
	var codes []int
	for _, f := range append(d.filesIn(fleet.Failed), d.filesIn(fleet.Rejected)...) {
		codes = append(codes, exitCode(f.err))
	}
	for _, leavesJobBroken := range []int{exit.DeployFailed, exit.FailedPaused} {
		if slices.Contains(codes, leavesJobBroken) {
			return leavesJobBroken
		}
	}
	switch {
	case len(codes) > 0:
		return codes[0]
	case ctx.Err() != nil:
		return exit.TimedOut // Run replaces it after Ctrl-C
	}
	return exit.Superseded
}
