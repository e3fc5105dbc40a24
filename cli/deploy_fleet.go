package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/await"
	"github.com/perigee-sched/perigee/cli/fleet"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/english"
)

// fleetReminderInterval is how long `deploy --independent` stays silent before it says what it is waiting for.
const fleetReminderInterval = 30 * time.Second

// fleetDeploy is one execution of `deploy --independent`.
type fleetDeploy struct {
	*output
	client *client.Client
	flags  deployFlags
	notes  api.DeployNotes
	files  []*fleetFile
	queue  *fleet.Queue
}

// fleetFile is a job file that is deployed on its own.
type fleetFile struct {
	fleet.File
	jobs     []config.Job
	basedOn  map[string]uint64
	isNeeded bool // by another file
	// replacesVersion is set if it has a new spec for an existing job.
	replacesVersion bool
	continuedFleet  string    // the ID of an earlier command whose deploy of it is under way
	earlierCounts   []jobText // the numbers of instances that it changes
	waitsFor        atomic.Pointer[string]
	// wasDeployedEarlier is set if the file is skipped, since a job has had its spec and has been changed since.
	wasDeployedEarlier bool

	// While the file is in progress, only its goroutine uses these.
	deploy   uint32
	group    string
	warnings []jobText
	err      error
}

// name returns the file's job, or its path if it has several.
func (f *fleetFile) name() string {
	if len(f.jobs) == 1 {
		return f.jobs[0].Spec.Job
	}
	return plain.Line(f.jobs[0].File)
}

// hasHadSpec reports whether a superseded file was accepted, by this command or by an earlier one.
func (f *fleetFile) hasHadSpec() bool { return f.wasDeployedEarlier || f.deploy != 0 || f.group != "" }

// deployFleet deploys each file of a manifest on its own.
func deployFleet(ctx context.Context, a *app, d *submission) error {
	c, m := d.client, d.manifest
	m.Jobs = uniqueJobs(m.Jobs)
	for _, jobs := range m.ByFile() {
		if len(jobs) > api.MaxGroup {
			return groupTooLarge(jobs[0].File, len(jobs), "split the file, since --independent keeps its jobs together")
		}
	}
	start, err := readFleetStart(ctx, a, c, m)
	if err != nil {
		return err
	}
	if !d.flags.again {
		if err := await.OutlastFailover(ctx, c, func() error { return start.skipChangedJobs(ctx, c) }); err != nil {
			return err
		}
	}
	pools, err := planPools(ctx, c, m.Pools)
	if err != nil {
		return err
	}
	plans := func() ([]*api.Plan, error) { return start.plansOf(m.Jobs), nil }
	if _, err := d.confirm(ctx, a, pools, plans); err != nil {
		return err
	}
	ctx, cancel := await.WithTimeout(ctx, d.flags.wait.timeout)
	defer cancel()
	if err := setPools(ctx, c, pools); err != nil {
		return err
	}
	printPoolSettings(a.output, pools)
	f := &fleetDeploy{output: a.output, client: c, flags: d.flags, notes: d.notes, files: start.files(m, &d.flags)}
	f.flags.key = cmp.Or(f.flags.key, rand.Text())
	f.flags.fleet = fleet.ID(f.flags.key)
	if d.flags.resume && f.files[0].State == fleet.Unchanged { // the flag is for one job
		f.files[0].State = fleet.NotStarted
	}
	for _, file := range f.files {
		warnOfUnstored(a.output, file.jobs)
	}
	f.run(ctx)
	return f.report(ctx)
}

// uniqueJobs drops the repetitions that come from naming a file twice, or also a file that includes it.
func uniqueJobs(jobs []config.Job) (unique []config.Job) {
	seen := map[string]bool{}
	for _, j := range jobs {
		if !seen[j.Spec.Job] {
			unique = append(unique, j)
		}
		seen[j.Spec.Job] = true
	}
	return unique
}

// run deploys files until none is in progress, and no other may start.
func (d *fleetDeploy) run(ctx context.Context) {
	var queued []*fleet.File
	for _, f := range d.files {
		queued = append(queued, &f.File)
	}
	d.queue = fleet.NewQueue(queued)
	total := len(d.filesIn(fleet.NotStarted))
	d.printProgress("deploying %d of %s", total, english.Count(len(d.files), "file"))
	type outcome struct {
		file  int
		state fleet.State
	}
	outcomes := make(chan outcome)
	for finished := 0; ; {
		for ctx.Err() == nil {
			i, ok := d.queue.Next()
			if !ok {
				break
			}
			go func() { outcomes <- outcome{i, d.deployFile(ctx, d.files[i])} }()
		}
		if d.queue.IsIdle() {
			return
		}
		select {
		case o := <-outcomes:
			d.queue.Finish(o.file, o.state)
			if o.state != fleet.InProgress {
				finished++
				d.printProgress("[%d/%d] %s %s", finished, total, d.files[o.file].name(), d.state(string(o.state)))
			}
		case <-time.After(fleetReminderInterval):
			d.printWaits()
		}
	}
}

func (d *fleetDeploy) printWaits() {
	for _, f := range d.filesIn(fleet.InProgress) {
		reason := cmp.Or(f.waitsFor.Load(), new(string))
		d.printProgress("%s is in progress%s", f.name(), prefixed(": ", *reason))
	}
}

func (d *fleetDeploy) printProgress(format string, args ...any) {
	if !d.isJSON() {
		d.println(d.clock(d.now()) + "  " + fmt.Sprintf(format, args...))
	}
}

func (d *fleetDeploy) filesIn(state fleet.State) []*fleetFile {
	return slices.DeleteFunc(slices.Clone(d.files), func(f *fleetFile) bool { return f.State != state })
}
