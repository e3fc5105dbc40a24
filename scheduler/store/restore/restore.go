// Package restore implements offline operations on a cluster's state: reading the journal, replacing it with a backup,
// and dropping the framework id.
//
// A restored cluster is a new incarnation. Before anything is written, the package predicts what its first
// scheduler will do. Package core makes all decisions for that: it is stepped here without writing or
// calling anything.
package restore

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/mesos"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/backup"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
	"github.com/perigee-sched/perigee/scheduler/store/storage"
)

// Options select the backup and its target: the journal, cluster and Mesos master in the configuration.
type Options struct {
	Config  *config.Server
	Log     *slog.Logger
	Version string // of this program
	// Mesos returns the options for connections to the master.
	Mesos  func(*config.Server) (mesos.Options, error)
	State  *contents.State // from the backup
	Header backup.Header
	By     string // user who restores
	// History is the last entry in the cluster's history, or the zero value if that is unknown.
	History api.SeenEntry
	// Replace allows replacing a journal that is not empty. Its content is first saved to a backup in the
	// directory SaveTo.
	Replace bool
	SaveTo  string
	// AsCluster confirms that the backup is from another cluster.
	AsCluster bool
	// NewFramework drops the framework id, and with it the tasks that Mesos runs.
	NewFramework bool
	// Offline skips queries to Mesos.
	Offline bool
	DryRun  bool
	// Confirm receives the plan. The restore goes ahead only if it returns nil.
	Confirm func(*Plan) error
}

// Plan describes the effects of a restore.
type Plan struct {
	Journal     string        `json:"journal"`
	Cluster     string        `json:"cluster"`
	Backup      backup.Header `json:"backup"`
	Incarnation string        `json:"incarnation"` // new one after the restore
	Framework   string        `json:"framework,omitempty"`
	Abandoned   string        `json:"abandoned_framework,omitempty"`
	// Replaces describes the journal's present content, and SavedTo is the path of its backup.
	Replaces *backup.Header `json:"replaces,omitempty"`
	SavedTo  string         `json:"saved_to,omitempty"`
	// Unfinished means that an earlier restore into the journal was interrupted.
	Unfinished bool     `json:"unfinished,omitempty"`
	Master     string   `json:"mesos_master,omitempty"` // that was queried; "" if none was
	Warnings   []string `json:"warnings,omitempty"`
	// Kept describes what the restore takes over from the replaced journal.
	Kept    []string `json:"kept,omitempty"`
	Outlook *Outlook `json:"outlook"`
	Done    bool     `json:"done"`
}

// RejectedError explains why a restore was rejected before anything was changed.
type RejectedError struct{ Reason string }

func (e *RejectedError) Error() string { return e.Reason }

func reject(format string, args ...any) error {
	return &RejectedError{fmt.Sprintf(format, args...) + "; nothing was changed"}
}

// Run restores a backup completely or not at all. It changes nothing before Confirm agrees. If
// it is interrupted after that, no scheduler accepts the partial state.
func Run(ctx context.Context, o Options) (*Plan, error) {
	r := restorer{Options: o, plan: &Plan{Journal: o.Config.Journal.URL, Cluster: o.Config.Cluster, Backup: o.Header}}
	if err := r.prepare(ctx); err != nil {
		return nil, err
	}
	if o.Confirm != nil {
		if err := o.Confirm(r.plan); err != nil {
			return nil, err
		}
	}
	if o.DryRun {
		return r.plan, nil
	}
	if err := r.execute(ctx); err != nil {
		return nil, err
	}
	r.plan.Done = true
	return r.plan, nil
}

// restorer holds the state of one restore.
type restorer struct {
	Options
	plan     *Plan
	target   target
	existing *contents.State // content of the journal; nil if empty or unfinished
	next     *contents.State
	events   []*record.Event
	survey   mesos.Survey // zero if Mesos was not queried
	view     *MesosView
	isLive   bool // the schedulers keep running
}

// prepare computes the plan without changing anything.
func (r *restorer) prepare(ctx context.Context) error {
	if err := contents.Verify(r.State); err != nil {
		return fmt.Errorf("no scheduler could start from this backup: %w", err)
	}
	if cluster := r.Header.Cluster; r.isOfOtherCluster() && !r.AsCluster {
		return reject("the backup is of cluster %q, but the configuration is for %q: "+
			"pass the right one with --config or --cluster, or pass --as-cluster %s if this is intended",
			cluster, r.Config.Cluster, r.Config.Cluster)
	}
	r.target = target{r.Config, r.Log, r.Version}
	if err := r.checkTarget(ctx); err != nil {
		return err
	}
	if err := r.queryMesos(ctx); err != nil {
		return err
	}
	inc := core.Restoration{Incarnation: r.unusedIncarnation(), At: time.Now().UnixMilli(), By: r.By,
		Index:  r.State.Index,
		MadeAt: r.Header.At.UnixMilli(), NewFramework: r.NewFramework, Copy: r.isOfOtherCluster(),
		LeavesVolumes: r.isTestCopy()}
	if inc.Copy && !inc.NewFramework {
		r.warn("a cluster with another name does not get the keys of running tasks: their routing, uploads, identity " +
			"and exec fail until they are replaced. To keep them working, restore under the old name")
	}
	kept, err := keep(r.State, r.replacedState(), inc, witnesses{seen: []api.SeenEntry{r.History}, mesos: r.view})
	if err != nil {
		return err
	}
	r.plan.Kept = kept.notes
	r.warnOfLosses(kept)
	r.plan.Incarnation = inc.Incarnation
	r.next, r.events, err = Begin(kept.state, kept.Restoration)
	if err != nil {
		return err
	}
	if framework := r.State.Cluster().GetFrameworkId(); r.NewFramework {
		r.plan.Abandoned = framework
	} else {
		r.plan.Framework = framework
	}
	r.plan.Outlook, err = Predict(r.next, core.Config{ReplaceAfter: r.Config.Defaults.UnreachableReplaceAfter.Millis(),
		MaxPending: r.Config.Limits.Pending}, r.view, time.Now())
	return err
}

func (r *restorer) isOfOtherCluster() bool {
	return r.Header.Cluster != "" && r.Header.Cluster != r.Config.Cluster
}

// isTestCopy reports whether the original cluster may go on beside the restored one. The same flags recover a cluster
// under a new name after Mesos has removed its framework, so Mesos decides which it is.
func (r *restorer) isTestCopy() bool {
	if !r.AsCluster || !r.NewFramework {
		return false
	}
	isOriginalGone := r.survey.Removed && !r.survey.IsRoleInUse // it may have registered a new framework
	return r.survey.Connected || r.isOfOtherCluster() && !isOriginalGone
}

// checkTarget reads the target journal. It rejects one that is in use, or one that is not empty unless Replace is set.
func (r *restorer) checkTarget(ctx context.Context) error {
	existing, err := r.target.read(ctx)
	var unfinished *journal.UnfinishedError
	switch {
	case errors.As(err, &unfinished):
		r.plan.Unfinished = true
		return nil
	case err != nil:
		return err
	case existing == nil || existing.Len() == 0:
		return nil
	}
	r.existing = existing
	h := existing.Header(r.Config.Cluster, r.Version, time.Now().UTC())
	r.plan.Replaces = &h
	if !r.Replace {
		return reject("%s holds the state of incarnation %s up to entry %d, with %d records: "+
			"pass --replace to save that state and replace it with the backup",
			r.Config.Journal.URL, h.Incarnation, h.Index, existing.Len())
	}
	r.plan.SavedTo = filepath.Join(r.SaveTo, strings.TrimSuffix(backup.FileName(h), ".backup")+replacedSuffix)
	return nil
}

// surveyTimeout limits the query for the framework's tasks in Mesos.
const surveyTimeout = 2 * time.Minute

// queryMesos fetches the framework's state from Mesos for the preview, or adds a warning if it is not to be queried.
func (r *restorer) queryMesos(ctx context.Context) error {
	framework := r.State.Cluster().GetFrameworkId()
	switch {
	case framework == "":
		r.warn("the backup has no framework id, since it was made before there was one: " +
			"tasks launched afterwards will not be stopped")
		r.view = &MesosView{}
		return nil
	case r.Offline:
		r.warn("Mesos was not queried: running tasks that are not in the backup will still be killed, " +
			"and missing tasks will be started")
		return nil
	}
	queryCtx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	if _, _, isZooKeeper := strings.Cut(r.Config.Mesos.Master, "zk://"); isZooKeeper {
		queryCtx, cancel = context.WithTimeout(queryCtx, storage.Timeout)
		defer cancel()
	}
	o, err := r.Options.Mesos(r.Config)
	if err != nil {
		return err
	}
	o.CallTimeout, o.Logger = surveyTimeout, r.Log
	s, err := mesos.New(o).Survey(queryCtx, framework)
	if err != nil {
		return reject("cannot list the tasks in Mesos: %v. Check mesos.master (%s), "+
			"or pass --offline to restore without a preview", err, r.Config.Mesos.Master)
	}
	r.survey, r.plan.Master = *s, s.Master
	return r.checkSurvey(s, framework)
}

// checkSurvey rejects the restore if the framework is connected or removed, and otherwise sets r.view from the survey.
func (r *restorer) checkSurvey(s *mesos.Survey, framework string) error {
	switch {
	case r.NewFramework:
		r.warn("the framework %s is abandoned: nobody stops the %d tasks that Mesos runs for it until its failover "+
			"timeout is over or it is torn down. Until then, they run twice", framework, len(s.Tasks))
		r.view = &MesosView{Agents: map[string]string{}}
		return nil
	case s.Connected:
		return reject("a scheduler is connected to Mesos as framework %s now, from %s: stop it first; "+
			"if it has just died, try again in a moment", framework, s.WebUI)
	case s.Removed:
		return reject("mesos has removed the framework %s, and will never accept its id again; its tasks are gone: "+
			"pass --new-framework", framework)
	}
	if s.Recovered > 0 {
		r.warn("%d agents have not registered with this Mesos master yet, so their tasks are unknown: "+
			"consider waiting until they have", s.Recovered)
	}
	view := &MesosView{Ended: s.Ended, Agents: s.Agents, List: s.List}
	for _, t := range s.Tasks {
		view.Tasks = append(view.Tasks, MesosTask{
			ID: t.ID, Name: t.Name, Agent: t.Agent, State: t.State, Healthy: t.Healthy,
		})
	}
	r.view = view
	return nil
}

func (r *restorer) warn(format string, args ...any) {
	r.plan.Warnings = append(r.plan.Warnings, fmt.Sprintf(format, args...))
}

// unusedIncarnation returns a name that no earlier incarnation is known to have had.
func (r *restorer) unusedIncarnation() string {
	taken := Incarnations(r.State, r.view)
	if r.existing != nil {
		for name := range Incarnations(r.existing, nil) {
			taken[name] = true
		}
	}
	for {
		if name := NewIncarnation(); !taken[name] {
			return name
		}
	}
}

// NewIncarnation returns a random name for an incarnation.
func NewIncarnation() string { return strings.ToLower(rand.Text()[:4]) }

// SaveDir returns the directory for the backup of replaced content: that of the restored backup, or the
// current one if the backup is not a regular file.
func SaveDir(path string) string {
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
		return filepath.Dir(path)
	}
	return "."
}
