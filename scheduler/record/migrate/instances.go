package migrate

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Releases up to a514cb21 record no instances. The tasks that are still kept are replayed as the events that they would
// have caused. If such a release has led after 7f30900c, the replay continues from the records that this has left.

// hasInstanceRecords reports whether the last leader has kept the records of a service's instances up to date.
func (s *snapshot) hasInstanceRecords(j *job) bool {
	if j.rec.Stable != 0 && j.rec.SettledThrough == 0 { // it has been quarantined since an upgrade to 7f30900c
		return false
	}
	if n := len(s.cluster.Restores); s.leader == nil && n > 0 {
		return s.cluster.Restores[n-1].RecordsInstances
	}
	return s.leader.GetRecordsInstances()
}

// recordInstances brings the records of a service's instances up to date.
func (s *snapshot) recordInstances(j *job) {
	if j.target().spec.Kind != api.KindService || s.hasInstanceRecords(j) {
		return
	}
	var writes []Write
	if through := j.settledThrough(); through != j.rec.SettledThrough {
		j.rec = proto.CloneOf(j.rec)
		j.rec.SettledThrough = through
		writes = append(writes, Write{record.JobKey(j.rec.Key), j.rec})
	}
	slots := j.slots()
	for _, number := range slices.Sorted(maps.Keys(slots)) {
		writes = append(writes, slots[number].replay(s.now)...)
	}
	if d := j.deploy(j.rollout.GetDeploy()); d != nil && !d.rec.State.Terminal() {
		if !j.rollout.StopsFirst && !j.isBlueGreen(d) && j.inheritsStopFirst(d) {
			j.rollout = proto.CloneOf(j.rollout)
			j.rollout.StopsFirst = true
			writes = append(writes, Write{record.RolloutKey(j.rec.Key), j.rollout})
		}
	}
	s.store(writes...)
}

// releasedRollback ends the reason of a deploy of a514cb21 whose rollback is complete. If update.before had not
// succeeded, nothing else says that the rollback has undone an earlier deploy.
const releasedRollback = "; the instances are back on deploy "

// settledThrough returns the last version whose deploy has succeeded or is rolled back.
func (j *job) settledThrough() uint32 {
	through := j.rec.SettledThrough
	for _, d := range j.deploys {
		isComplete := d.rec.Number == j.rec.Stable || d.hasSucceeded() || d.isUndone()
		isBack := d.rec.AwaitsBefore() && strings.Contains(d.rec.Reason, releasedRollback)
		hasSettled := isBack || isComplete && !d.rec.AwaitsBefore()
		if hasSettled && j.rec.Stable != 0 {
			through = max(through, d.rec.TaskGeneration())
		}
	}
	return through
}

// slot is an instance during the replay.
type slot struct {
	job       *job
	number    uint32
	stored    *record.Instance // nil if it had no record
	tasks     []task           // by attempt, without those whose deploy is no longer kept
	kept      int              // how many tasks it has, including those
	hasVolume bool

	state  instance.State
	agent  string // of a per-agent instance
	places []*record.KeptPlace
}

// slots returns the instances that have tasks, a volume or a record.
func (j *job) slots() map[uint32]*slot {
	all := map[uint32]*slot{}
	get := func(number uint32) *slot {
		if all[number] == nil {
			all[number] = &slot{job: j, number: number}
		}
		return all[number]
	}
	for _, rec := range j.instances {
		s := get(rec.Number)
		s.stored, s.agent, s.places = rec, rec.Agent, slices.Clone(rec.Places)
		s.state = instance.StateOf(rec)
	}
	for _, v := range j.volumes {
		if v.IsAttached() {
			get(v.Instance).hasVolume = true
		}
	}
	for i, rec := range j.tasks {
		if rec.Run != "" || rec.IsPresumedLost() {
			continue
		}
		s := get(rec.Instance)
		s.kept++
		if d := j.deploy(rec.Deploy); d != nil {
			s.tasks = append(s.tasks, task{rec: rec, index: i, deploy: d, slot: s})
		}
	}
	for _, s := range all {
		slices.SortFunc(s.tasks, func(a, b task) int { return cmp.Compare(a.rec.Attempt, b.rec.Attempt) })
	}
	return all
}

// replay returns the writes that bring an instance up to date.
func (s *slot) replay(now int64) (writes []Write) {
	s.apply(s.job.settled())
	tasks := s.unrecordedTasks()
	isServed := s.isServed()
	for _, t := range tasks {
		if !isServed {
			s.replayTask(t)
		}
		if t.isLive() && t.isStopping() && !t.rec.Overlapped && slices.ContainsFunc(tasks, t.isOverlappedBy) {
			rec := t.rec.Copy()
			rec.Overlapped = true
			s.job.tasks[t.index] = rec
			writes = append(writes, Write{record.TaskKey(rec.Id), rec})
		}
	}
	s.replayExpired()
	s.replayFailedDeploys()
	s.apply()
	return append(writes, s.write(now)...)
}

// write returns the write of the instance's record, if that has changed.
func (s *slot) write(now int64) []Write {
	key := record.InstanceKey(s.job.rec.Key, s.number)
	if s.state == (instance.State{}) && s.agent == "" && len(s.places) == 0 {
		if s.stored == nil {
			return nil
		}
		return []Write{{Key: key}}
	}
	rec := &record.Instance{Job: s.job.rec.Key, Number: s.number, Agent: s.agent, Places: s.places,
		JobCreatedAt: s.job.rec.CreatedAt, UpdatedAt: s.stored.GetUpdatedAt()}
	s.state.StoreIn(rec)
	if proto.Equal(rec, s.stored) {
		return nil
	}
	rec.UpdatedAt = now
	return []Write{{key, rec}}
}

// isServed reports whether a task holds the instance's state, so that it needs no record of it.
func (s *slot) isServed() bool {
	return slices.ContainsFunc(s.tasks, func(t task) bool { return t.isActive() && t.hasServed() })
}

func (s *slot) apply(events ...instance.Event) {
	j := s.job
	if j.rec.Removing || s.isServed() {
		s.state, s.agent = instance.State{}, ""
		return
	}
	s.state = s.state.After(events...)
	if j.target().spec.PerAgent {
		return
	}
	s.agent = ""
	if !j.rec.HasInstance(s.number) {
		s.state = s.state.After(instance.ScaledAway{}, j.settled())
	}
}

// unrecordedTasks returns the tasks from the first that has changed since the instance's record has.
func (s *slot) unrecordedTasks() []task {
	for i, t := range s.tasks {
		if max(t.rec.CreatedAt, t.rec.LaunchedAt, cmp.Or(t.rec.StopAt, t.rec.EndedAt)) > s.stored.GetUpdatedAt() {
			return s.tasks[i:]
		}
	}
	return nil
}

func (s *slot) replayTask(t task) {
	if pin := t.rec.Pin; pin != "" && pin != s.agent {
		if s.agent != "" { // another agent had the number
			s.state = instance.State{}
		}
		s.agent = pin
	}
	s.apply(t.pastEvents()...)
	if t.hasServed() { // which ended the wait for the places of earlier tasks
		s.places = nil
	}
	hasMadeWay := t.isStopping() && t.rec.GetHeldAgent() != "" && t.rec.LaunchedAt != 0
	hasCrashedInDeploy := s.job.rollout != nil && t.hasServed() && t.exit() == instance.Crashed
	isPinned := s.job.target().spec.PerAgent || t.deploy.spec.IsStateful()
	switch {
	case hasMadeWay:
		s.addPlace(t, t.rec.GetHeldAgent())
	case hasCrashedInDeploy && !isPinned:
		s.addPlace(t, "")
	}
}

func (s *slot) addPlace(t task, nextAgent string) {
	s.places = slices.DeleteFunc(s.places, func(p *record.KeptPlace) bool {
		return p.Deploy == t.rec.Deploy && p.Agent == t.rec.Agent && p.NextAgent == nextAgent
	})
	s.places = append(s.places, &record.KeptPlace{Task: t.rec.Id, Deploy: t.rec.Deploy, Agent: t.rec.Agent,
		NextAgent: nextAgent, IsRestart: t.wasRestarted(), StopAt: t.rec.StopAt, EndedAt: t.rec.EndedAt})
}

// replayExpired assumes that an instance has served if its tasks have expired, and nothing says that its job has
// waited for it in vain.
func (s *slot) replayExpired() {
	if s.stored != nil || s.state.Served != reconcile.None || s.job.awaitsFirstStart(s.number) {
		return
	}
	for _, t := range slices.Backward(s.tasks) {
		if !t.isActive() {
			continue
		}
		if hasExpiredTasks := int(t.rec.Attempt) > s.kept; hasExpiredTasks && t.version() == s.job.stable().version() {
			s.state.Served, s.agent = t.version(), t.rec.Pin
		}
		return
	}
}

// awaitsFirstStart reports whether a scaling is open that may have added an instance.
func (j *job) awaitsFirstStart(number uint32) bool {
	state := j.rec.Scaling.GetState()
	isScaling := state == record.DeployState_DEPLOY_STATE_IN_PROGRESS || state == record.DeployState_DEPLOY_STATE_FAILED
	return isScaling && int(number) >= j.target().spec.InitialInstances()
}

// If the tasks of a paused service have expired, only the reason of its failed deploy still says which version has
// opened a volume. These are the texts of a514cb21.
var releasedMix = regexp.MustCompile(`instances? (\d+)(?: to (\d+))? runs? deploy (\d+)`)

const releasedFailure = "instance %d failed"

// replayFailedDeploys commits an instance that has a volume, but neither tasks nor a record.
func (s *slot) replayFailedDeploys() {
	if !s.hasVolume || s.kept > 0 || s.state != (instance.State{}) {
		return
	}
	for _, d := range s.job.deploys {
		if opener := s.job.deploy(d.leftInstanceOn(s.number)); opener != nil && opener.spec.IsStateful() {
			s.apply(instance.OpenedVolumes{Version: opener.version()}, s.job.settled())
		}
	}
}

// leftInstanceOn returns the number of the deploy that a failed one has left an instance on, or 0 if it does not say.
func (d *deploy) leftInstanceOn(number uint32) uint32 {
	if !d.hasFailed() || d.rec.AwaitsBefore() {
		return 0
	}
	parse := func(digits string) uint32 {
		n, _ := strconv.ParseUint(digits, 10, 32) // 0 if there are none
		return uint32(n)
	}
	for _, match := range releasedMix.FindAllStringSubmatch(d.rec.Reason, -1) {
		if first := parse(match[1]); first <= number && number <= max(first, parse(match[2])) {
			return parse(match[3])
		}
	}
	if strings.Contains(d.rec.Reason, fmt.Sprintf(releasedFailure, number)) {
		return d.rec.Number
	}
	return 0
}
