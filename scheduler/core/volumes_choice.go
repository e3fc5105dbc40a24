package core

import (
	"net/url"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// An instance never starts on data that may be outdated. If another machine has its volume, or a restore has left it
// two volumes, it waits until a user chooses with ReattachVolume.

// address is where an agent is. Mesos has no other name for a machine that survives a reboot.
type address struct{ host, url string }

// isSameMachine ignores the port and the scheme, which are settings of the agent.
func (a address) isSameMachine(other address) bool {
	return a == other || a.host == other.host && (a.url == "" || other.url == "" || a.ip() == other.ip())
}

func (a address) ip() string {
	u, err := url.Parse(a.url)
	if err != nil {
		return a.url
	}
	return u.Hostname()
}

func (v *volume) address() address { return address{v.rec.Host, v.rec.AgentUrl} }

// isOnMachine reports whether a sighting is on the volume's own machine. The ID of its agent proves nothing: a reboot
// may change it, and a clone may keep it.
func (v *volume) isOnMachine(seen sighting) bool { return v.address().isSameMachine(seen.address) }

// locate returns the sighting that is the volume itself, if there is one, and those on other machines.
func (vs *volumes) locate(v *volume) (own sighting, isSeen bool, others []sighting) {
	for _, seen := range vs.census.byID[v.rec.Id] {
		switch {
		case !v.isOnMachine(seen):
			others = append(others, seen)
		case !isSeen || seen.agent == v.rec.Agent:
			own, isSeen = seen, true
		}
	}
	hasDataToKeep := !v.rec.IsLeaving() && vs.mayHaveData(v)
	if !isSeen && len(others) > 0 && !hasDataToKeep {
		return others[0], true, nil
	}
	return own, isSeen, others
}

// updateCopies records the other machines that have a volume, if one of them may have to stand in for its own.
func (vs *volumes) updateCopies(v *volume, isSeen bool, others []sighting) {
	var copies []*record.VolumeCopy
	isUndecided := v.rec.HasNoOriginal() && !v.rec.IsLeaving()
	if !isSeen || isUndecided {
		for _, seen := range others {
			copies = append(copies, &record.VolumeCopy{Agent: seen.agent, Host: seen.host, AgentUrl: seen.url})
		}
	}
	if isUndecided && len(copies) == 0 {
		return // the machine that has left may be the original
	}
	if !slices.EqualFunc(copies, v.rec.Copies, func(a, b *record.VolumeCopy) bool { return proto.Equal(a, b) }) {
		vs.editVolume(v).Copies = copies
		if len(copies) > 0 {
			vs.emitVolume(v, "volume.stuck", v.rec.Trouble())
		}
	}
}

// noteInUse records that Mesos has a live task of an instance on a volume, which may have no record yet.
func (s *state) noteInUse(id string) {
	if len(s.cluster.Restores) == 0 || s.storage.inUse[id] {
		return
	}
	s.storage.inUse[id] = true
	if v := s.storage.byID[id]; v != nil {
		s.storage.touch(v.rec.Job)
	}
}

// updateRivals records the volumes that may have taken the place of v since a restored backup. An ended task does not
// rule that out, since the job may have been paused meanwhile. A live one does.
func (vs *volumes) updateRivals(v *volume) {
	rivals := vs.rivalsOf(v)
	isInUse := func(id string) bool { return vs.storage.inUse[id] }
	isSiblingInUse := func(each *volume) bool { return isInUse(each.rec.Id) } // a task is listed with only one
	switch {
	case len(rivals) == 0:
	case slices.ContainsFunc(v.set.attached(v.rec.Instance), isSiblingInUse) && !slices.ContainsFunc(rivals, isInUse):
		vs.editVolume(v).ChosenIn = vs.cluster.Incarnation
		rivals = nil
	case len(v.rec.Rivals) == 0 && (vs.userOf(v) != nil || vs.needsRestoreCheck(v)):
		return // Mesos has yet to say what runs
	}
	if !slices.Equal(rivals, v.rec.Rivals) {
		vs.editVolume(v).Rivals = rivals
		if len(rivals) > 0 {
			vs.emitVolume(v, "volume.stuck", v.rec.Trouble())
		}
	}
}

// rivalsOf returns the IDs of the abandoned volumes for the place of v, unless its use is settled.
func (vs *volumes) rivalsOf(v *volume) (ids []string) {
	if len(vs.cluster.Restores) == 0 || !v.rec.IsAttached() || vs.isChosen(v) {
		return nil
	}
	for _, other := range v.set.all {
		isForSamePlace := other.rec.Instance == v.rec.Instance && other.rec.Name == v.rec.Name
		isKept := other.rec.Abandoned && other.rec.State == volumeReady
		if isForSamePlace && isKept && vs.mayHaveData(other) {
			ids = append(ids, other.rec.Id)
		}
	}
	return ids
}

// isChosen reports whether this incarnation has created a volume, or has settled that its instance uses it.
func (s *state) isChosen(v *volume) bool {
	return s.isSettled(v) || IncarnationOf(v.rec.Id) == s.cluster.Incarnation
}

// isSettled reports whether this incarnation has settled that an instance uses a volume, as by launching it there.
func (s *state) isSettled(v *volume) bool {
	return v.rec.ChosenIn == s.cluster.Incarnation || s.isLeftByEarlierRelease(v)
}

// settle records that an instance has been launched on a volume. Only a restore leaves any doubt.
func (s *state) settle(v *volume) {
	if len(s.cluster.Restores) > 0 {
		s.editVolume(v).ChosenIn = s.cluster.Incarnation
	}
}

// decisionWait returns why a class does not start on a volume until a user decides, or "". A user's command may.
func (vs *volumes) decisionWait(v *volume, cl *class) string {
	switch {
	case cl.job.isOneOff():
		return ""
	case v.wouldRefuse(cl), v.rec.AwaitsChoice():
		return v.describe(v.rec.Trouble())
	case len(vs.rivalsOf(v)) > 0:
		return v.describe("may be outdated: waits for the Mesos master to list its tasks")
	}
	return ""
}

// awaitsDecision reports whether a pending task does not start by itself, so that a deploy need not wait for it.
func (s *state) awaitsDecision(t *task) bool { return s.undecidedVolume(t) != nil }

// undecidedVolume returns a volume on which a task does not start until a user decides, or nil.
func (s *state) undecidedVolume(t *task) *volume {
	for _, v := range s.storage.byJob[t.rec.Job].attached(t.rec.Instance) {
		if t.class.hasVolume(v.rec.Name) && (v.wouldRefuse(t.class) || v.rec.AwaitsChoice()) {
			return v
		}
	}
	return nil
}

// AwaitedDecision returns what a user has to decide before a pending task starts on its volumes, or "".
func (c *Core) AwaitedDecision(task string) string {
	if t := c.taskByID[task]; t != nil && t.class != nil {
		if v := c.undecidedVolume(t); v != nil {
			return v.describe(v.rec.Trouble())
		}
	}
	return ""
}

// hasChangedAddress reports whether the ID of a volume's agent is in use on another machine. Its offers may arrive
// before the list that shows that.
func (s *state) hasChangedAddress(v *volume) bool {
	now := address{s.placer.HostOf(v.rec.Agent), s.placer.URLOf(v.rec.Agent)}
	return now.host != "" && !v.address().isSameMachine(now)
}

// choose settles that an instance uses its present volumes.
func (vs *volumes) choose(v *volume) Result {
	all := v.set.attached(v.rec.Instance)
	for _, each := range all {
		rec := vs.editVolume(each)
		rec.ChosenIn, rec.Rivals = vs.cluster.Incarnation, nil
		vs.emitVolume(each, "volume.reattached", "is used again")
	}
	return Result{Job: v.rec.Job, Changed: true, Count: len(all)}
}

// chooseMachine settles which machine has a volume with copies, and the other volumes of its instance.
func (vs *volumes) chooseMachine(v *volume, host string) (Result, *Error) {
	to, err := v.candidateOn(host)
	if err != nil {
		return Result{}, err
	}
	all := slices.DeleteFunc(slices.Clone(v.set.all), func(each *volume) bool {
		return each != v && !v.rec.BelongsWith(each.rec)
	})
	for _, each := range all {
		isThere := func(seen sighting) bool { return seen.address.isSameMachine(to.address) }
		if !slices.ContainsFunc(vs.census.byID[each.rec.Id], isThere) {
			return Result{}, conflict("no connected agent on %s has volume %s: wait for it", to.host, each.rec.Id)
		}
	}
	for _, each := range all {
		vs.follow(each, to)
		rec := vs.editVolume(each)
		rec.ChosenIn, rec.Copies = vs.cluster.Incarnation, nil
		vs.compareVolume(each)
		vs.emitVolume(each, "volume.reattached", "is used on "+to.host+" from now on")
	}
	vs.skipBackoff(v, v.describe("was reattached"))
	return Result{Job: v.rec.Job, Changed: true, Count: len(all)}, nil
}

// candidateOn returns the machine that a user means. host may be "" if there is only one.
func (v *volume) candidateOn(host string) (sighting, *Error) {
	var all, named []sighting
	if v.rec.HasNoOriginal() {
		all = append(all, sighting{agent: v.rec.Agent, address: v.address()})
	}
	for _, c := range v.rec.Copies {
		all = append(all, sighting{agent: c.Agent, address: address{c.Host, c.AgentUrl}})
	}
	var names []string
	for _, each := range all {
		names = append(names, each.host+" ("+each.ip()+")")
		isImplied := host == "" && v.rec.IsAttached()
		if isImplied || host == each.host || host == each.ip() {
			named = append(named, each)
		}
	}
	if len(named) != 1 {
		return sighting{}, conflict("volume %s is on %s: choose one machine with --host, by its name or address",
			v.rec.Id, strings.Join(names, " and "))
	}
	return named[0], nil
}
