package core

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/allow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// deploys_volume_data.go keeps a version off the data of a later one, as far as the state knows them. A restored state
// does not, so each volume also records its last opening, and the executor compares that with the scheduler's.

// AcceptVolume lets any spec start on the volumes of an instance, although an unknown deploy has opened them.
type AcceptVolume struct{ ID string }

func (AcceptVolume) cost() int                       { return 1 }
func (op AcceptVolume) subject(rq *requests) subject { return rq.volumeSubject(op.ID) }

func (op AcceptVolume) apply(rq *requests) (Result, *Error) { return rq.volumes.accept(op.ID) }

// maxLaunchedOpenings is how many deploys a volume remembers having launched. Only a task that is lost without a report
// needs to be remembered, until the next one opens the volume.
const maxLaunchedOpenings = 16

// dataDigest is the same for two classes unless they may write different data.
func (cl *class) dataDigest() string {
	if cl.digestOfData == "" {
		cl.digestOfData = dataDigestOf(*cl.unit.Full)
	}
	return cl.digestOfData
}

func dataDigestOf(full api.Spec) string {
	const digestBytes = 8
	full.ClearInPlace()
	canonical, _ := full.Canonical() // it was parsed from JSON
	sum := sha256.Sum256(canonical)
	return hex.EncodeToString(sum[:digestBytes])
}

// OpeningDigest returns the digest with which a deploy opens a volume, or "" if it has none of that name. d may be nil.
func OpeningDigest(d *record.Deploy, volume string) string {
	if d == nil {
		return ""
	}
	u, err := parseDeploy(d, "")
	if err != nil || !slices.ContainsFunc(u.Full.Volumes, func(v api.Volume) bool { return v.Name == volume }) {
		return ""
	}
	return dataDigestOf(*u.Full)
}

// HasLaterTask reports whether one record of a volume has a later last task than another.
func HasLaterTask(v, other *record.Volume) bool { return isLaterID(v.Task, other.Task) }

// isLeftByEarlierRelease reports whether a release that records neither openings nor choices has launched the last task
// on a volume, with no restore since. Each launch of this release creates the record of openings.
func (s *state) isLeftByEarlierRelease(v *volume) bool {
	return v.rec.Openings == nil && IncarnationOf(v.rec.Task) == s.cluster.Incarnation
}

func (s *state) editOpenings(v *volume) *record.VolumeOpenings {
	rec := s.editVolume(v)
	if rec.Openings == nil {
		o := &record.VolumeOpenings{}
		if s.isLeftByEarlierRelease(v) {
			o.UnrecordedIn = s.cluster.Incarnation
			s.settle(v)
		}
		rec.Openings = o
	}
	return rec.Openings
}

// announceOpening records that a task is about to open a volume, and tells it which openings it may follow. Call it
// before t becomes the volume's task.
func (s *state) announceOpening(t *task, v *volume, a *api.AttachedVolume) {
	o := s.editOpenings(v) // also for a user's command, which must not pass for a task of an earlier release
	if t.job.isOneOff() {
		return
	}
	a.Opening = api.VolumeOpening{Digest: t.class.dataDigest(), Deploy: t.rec.Deploy}
	a.Known = o.Known()
	a.Known.Stale = o.UnrecordedIn == s.cluster.Incarnation
	s.rememberOpening(v, a.Opening)
}

func (s *state) rememberOpening(v *volume, opening api.VolumeOpening) {
	o := s.editOpenings(v)
	all := slices.DeleteFunc(o.Launched, func(old *record.VolumeOpening) bool { return old.API() == opening })
	all = append(all, &record.VolumeOpening{Digest: opening.Digest, Deploy: opening.Deploy})
	o.Launched = all[max(len(all)-maxLaunchedOpenings, 0):]
}

// recordOpening records that the task of a volume has opened it, or has refused to.
func (s *state) recordOpening(t *task, v *volume, u *Update) {
	if t.job.isOneOff() {
		return
	}
	if unknown, ok := unknownOpeningIn(u, v); ok {
		digest := validText(clip(unknown.Digest, 2*sha256.Size))
		s.editOpenings(v).Unknown = &record.VolumeOpening{Digest: digest, Deploy: unknown.Deploy}
		s.emitVolume(v, "volume.stuck", v.rec.Trouble())
		return
	}
	old, digest := v.rec.Openings, t.class.dataDigest()
	unrecordedIn := ""
	if wasAnnounced := len(old.GetLaunched()) > 0; !wasAnnounced { // so an earlier release has launched it
		unrecordedIn = s.cluster.Incarnation
	}
	isNews := old.GetStarted() != digest || old.GetUnknown() != nil || old.GetUnrecordedIn() != unrecordedIn
	if isNews && t.hasReportedProcess(u) {
		o := s.editOpenings(v)
		o.Started, o.Unknown, o.UnrecordedIn = digest, nil, unrecordedIn
	}
}

// hasReportedProcess reports whether an update shows that a task has started a process. After a restore, the state's own
// knowledge would not do: another task may have followed it.
func (t *task) hasReportedProcess(u *Update) bool {
	return u.State == MesosRunning || u.Source == SourceExecutor && t.hasStartedProcess()
}

func unknownOpeningIn(u *Update, v *volume) (opening api.VolumeOpening, ok bool) {
	if u.Report != nil {
		opening, ok = u.Report.UnknownOpenings[v.rec.Id]
	}
	return opening, ok
}

// wouldRefuse reports whether the volume has an unknown opening that a class may not follow.
func (v *volume) wouldRefuse(cl *class) bool {
	unknown := v.rec.Openings.GetUnknown()
	return unknown != nil && !v.rec.Openings.Known().Allows(cl.dataDigest(), unknown.API())
}

func (vs *volumes) accept(id string) (Result, *Error) {
	v := vs.storage.byID[id]
	if v == nil {
		return Result{}, noSuchVolume(id)
	}
	result := Result{Job: v.rec.Job}
	for _, each := range v.set.all {
		unknown := each.rec.Openings.GetUnknown()
		isOfThisInstance := each == v || v.rec.BelongsWith(each.rec)
		if allow.Accept(each.rec) != nil || !isOfThisInstance {
			continue
		}
		vs.rememberOpening(each, unknown.API())
		o := vs.editOpenings(each)
		o.Started, o.Unknown = unknown.Digest, nil
		result.Changed = true
		result.Count++
	}
	if result.Changed {
		vs.skipBackoff(v, v.describe("was accepted"))
	}
	return result, nil
}
