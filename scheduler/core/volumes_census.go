package core

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Mesos reports no outcome of an operation, and an offer may have only a part of a reservation. So the master's list of
// agents decides what exists.

// operationTimeout is how long after the response to an operation a list must have been requested to show that it was
// dropped, in ms.
const operationTimeout = 5_000

// volumeCensus is the last list of agents, indexed for volumes.
type volumeCensus struct {
	number      uint64                // counts this leader's lists
	session     uint32                // the subscription in which it came
	requestedAt int64                 // Unix ms
	byID        map[string][]sighting // several if a machine was cloned
	byJob       map[string][]string   // IDs
	agents      map[string]bool       // those that are connected, and whether the master shows their resources
	addresses   map[address]string    // their IDs
}

// sighting is a reservation on a connected agent.
type sighting struct {
	placement.LabeledReservation
	agent string
	address
}

// handleAgentList indexes a list. Each set of volumes is compared with it in its turn.
func (vs *volumes) handleAgentList(list Agents) {
	c := volumeCensus{number: vs.census.number + 1, session: vs.mesos.number, requestedAt: vs.listing.startedAt,
		byID: map[string][]sighting{}, byJob: map[string][]string{}, agents: map[string]bool{},
		addresses: map[address]string{}}
	for i := range list.Agents {
		if a := &list.Agents[i]; a.Storage != nil && vs.isConnected(a.ID) {
			vs.addSightings(&c, a)
		}
	}
	if len(vs.storage.byID)+len(c.byID) > 0 {
		for i := range list.Agents {
			if a := &list.Agents[i]; vs.isConnected(a.ID) {
				c.agents[a.ID] = a.Total != placement.Amounts{} || a.Roles != nil
				if c.agents[a.ID] {
					c.addresses[address{a.Host, a.URL}] = a.ID
				}
			}
		}
	}
	vs.census = c
	for _, job := range slices.Concat(sortedKeys(vs.storage.byJob), sortedKeys(c.byJob)) {
		vs.storage.touch(job)
	}
}

// addSightings adds the reservations of an agent.
func (vs *volumes) addSightings(c *volumeCensus, a *placement.Agent) {
	for _, r := range a.Storage.Reserved {
		if r.Label.Cluster != vs.clusterLabel() {
			continue
		}
		id := r.Label.ID
		if c.byID[id] == nil {
			c.byJob[r.Label.Job] = append(c.byJob[r.Label.Job], id)
		}
		c.byID[id] = append(c.byID[id], sighting{r, a.ID, address{a.Host, a.URL}})
	}
}

// hasCensus reports whether the current master has listed its agents.
func (vs *volumes) hasCensus() bool {
	return vs.mesos.subscribed && vs.census.number > 0 && vs.census.session == vs.mesos.number
}

// compare updates the volumes of a job from the last list.
func (vs *volumes) compare(set *volumeSet) {
	if set.compared == vs.census.number {
		return
	}
	set.compared = vs.census.number
	for _, v := range set.all {
		vs.compareVolume(v)
	}
	for _, id := range slices.Sorted(slices.Values(vs.census.byJob[set.key])) {
		if vs.storage.byID[id] == nil {
			vs.adopt(vs.census.byID[id][0])
			vs.storage.hasNewRole = vs.storage.hasNewRole || vs.census.byID[id][0].Role != ""
			_, isSeen, others := vs.locate(vs.storage.byID[id])
			vs.updateCopies(vs.storage.byID[id], isSeen, others)
		}
	}
	if j := vs.jobByKey[set.key]; j != nil && j.rec.Wait != nil {
		vs.touch(j)
	}
}

func (vs *volumes) compareVolume(v *volume) {
	c := &vs.census
	seen, isSeen, others := vs.locate(v)
	vs.updateCopies(v, isSeen, others)
	isShown, isConnected := c.agents[v.rec.Agent]
	if slices.ContainsFunc(others, func(other sighting) bool { return other.agent == v.rec.Agent }) {
		isShown, isConnected = false, false // a clone may have the ID of its agent
	}
	isReplaced := !isConnected && c.addresses[v.address()] != ""
	switch {
	case v.sentAt != 0 && seen.Reservation != v.reserved && vs.mayPredateOperations(v):
		return
	case isSeen:
		vs.follow(v, seen)
		if seen.Role != v.rec.Role { // an operator has changed mesos.role
			vs.editVolume(v).Role = seen.Role
			vs.storage.hasNewRole = true
		}
	case isReplaced, isShown && vs.userOf(v) == nil:
	default:
		v.isKnown, v.sentAt = false, 0
		isAwaited := vs.connections.State(v.rec.Agent).IsRecovering() && v.rec.UnreachableAt == 0
		vs.setReachable(v, isConnected || isAwaited)
		return
	}
	vs.setReachable(v, true)
	vs.confirm(v, seen.Reservation)
	if seen.Size > 0 {
		vs.markPresent(v, seen.Size)
		if v.rec.State == volumeReleasing {
			vs.editVolume(v).State = volumeReady
			vs.abandon(v, "it was created after the instance had stopped waiting for it")
		}
	} else {
		vs.markAbsent(v, isReplaced && !isSeen)
	}
}

// handleAccepted records the response to some operations.
func (vs *volumes) handleAccepted(e Accepted) {
	for _, id := range e.Volumes {
		if v := vs.storage.byID[id]; v != nil {
			d := &v.delivery
			d.inFlight, d.respondedAt, d.failed = max(d.inFlight-1, 0), vs.now, e.Err != ""
		}
	}
}

// mayPredateOperations reports whether the master may have made the last list before it applied a volume's operations.
func (vs *volumes) mayPredateOperations(v *volume) bool {
	d := v.delivery
	return d.inFlight > 0 && d.session == vs.mesos.number ||
		vs.census.requestedAt < vs.afterStall(max(v.sentAt, d.respondedAt)+operationTimeout)
}

// follow records the agent that has a volume now.
func (vs *volumes) follow(v *volume, seen sighting) {
	if v.rec.Agent == seen.agent && seen.address == v.address() {
		return
	}
	rec := vs.editVolume(v)
	vs.storage.countMount(rec, -1)
	rec.Agent, rec.Host, rec.AgentUrl = seen.agent, seen.host, seen.url
	vs.storage.countMount(rec, 1)
}

func (vs *volumes) setReachable(v *volume, isReachable bool) {
	switch {
	case isReachable == (v.rec.UnreachableAt == 0):
	case isReachable:
		vs.editVolume(v).UnreachableAt = 0
	default:
		vs.editVolume(v).UnreachableAt = vs.now
	}
}

// confirm records a volume's actual reservation, and backs off if operations were dropped.
func (vs *volumes) confirm(v *volume, actual placement.Reservation) {
	const maxBackoff = 60_000
	if v.sentAt != 0 && actual == v.reserved {
		v.drops = 0
	} else if v.sentAt != 0 && !v.delivery.failed {
		v.retryAt = vs.now + min(int64(1000)<<min(v.drops, 6)-1000, maxBackoff)
		v.drops++
		if v.drops > 1 {
			vs.setProblem(v, "cannot be reserved or changed: Mesos drops the operations, and the master's log says "+
				"why; its ACLs must let the scheduler's principal reserve resources and manage volumes for its role")
		}
	}
	v.reserved, v.isKnown, v.sentAt = actual, true, 0
	if actual.Spare != placement.ReservedWith(v.rec) {
		r := vs.editVolume(v)
		r.Cpus, r.Memory, r.Disk, r.Gpus = actual.Spare.CPUs, actual.Spare.Memory, actual.Spare.Disk, actual.Spare.GPUs
	}
}

// markPresent records that Mesos has a volume.
func (s *state) markPresent(v *volume, size int64) {
	was := v.rec.Size
	if size != was {
		s.editVolume(v).Size = size
	}
	switch v.rec.State {
	case volumeCreating:
		s.editVolume(v).State = volumeReady
		s.emitVolume(v, "volume.created", "has "+placement.BytesOf(size).String())
	case volumeLost:
		s.editVolume(v).State = volumeReady
		s.emitVolume(v, "volume.found", "is back on its agent")
	case volumeReady:
		if size > was {
			s.emitVolume(v, "volume.grown", "has "+placement.BytesOf(size).String())
		}
	case volumeRemoving, volumeReleasing:
	}
}

// markAbsent records that a volume does not exist. isReplaced means that another agent has taken the place of its own.
func (vs *volumes) markAbsent(v *volume, isReplaced bool) {
	if v.rec.RemoveFailure == record.RemovalRestored { // the removal had finished before the restore
		rec := vs.editVolume(v)
		rec.State, rec.RemoveFailure = volumeReleasing, ""
	}
	switch rec := v.rec; {
	case rec.IsLeaving():
		if v.reserved != (placement.Reservation{}) {
			return
		}
		vs.dropVolume(v)
		if rec.State == volumeRemoving {
			vs.emitVolume(v, "volume.removed", "no longer exists")
		}
	case rec.State == volumeLost:
	case isReplaced && !vs.mayHaveData(v):
		vs.dropVolume(v)
	case isReplaced, rec.Used, rec.Adopted:
		vs.editVolume(v).State = volumeLost
		vs.emitVolume(v, "volume.lost", v.rec.Trouble())
	case rec.State == volumeReady: // the master applies a CREATE before the agent gets it, if it ever does
		vs.editVolume(v).State = volumeCreating
	}
}

// adopt creates the record of a reservation that has none, as after a restore from an older backup. If the instance has
// other volumes in its place, the newer ones are attached, unless the others are settled; see updateRivals.
func (vs *volumes) adopt(seen sighting) {
	l := seen.Label
	rec := &record.Volume{Id: l.ID, Job: l.Job, Instance: l.Instance, Name: l.Name, CreatedAt: l.CreatedAt,
		State: volumeReleasing, Size: seen.Size, Mount: seen.Mount, Agent: seen.agent, Host: seen.host,
		AgentUrl: seen.url, Role: seen.Role, Adopted: true}
	rivals := slices.DeleteFunc(slices.Clone(vs.storage.byJob[l.Job].attached(l.Instance)), func(v *volume) bool {
		j := vs.jobByKey[l.Job]
		needsBoth := j != nil && j.target().class.hasVolume(l.Name) && j.target().class.hasVolume(v.rec.Name)
		return v.rec.Name != l.Name && (v.rec.Agent == seen.agent || !needsBoth)
	})
	if seen.Size > 0 {
		rec.State = volumeReady
	}
	v := vs.createVolume(rec)
	vs.confirm(v, seen.Reservation)
	if seen.Size == 0 {
		return
	}
	vs.emitVolume(v, "volume.found", "is on its agent, but was not in the scheduler's state")
	if IncarnationOf(l.ID) == vs.cluster.Incarnation { // so no restore has lost its record
		vs.abandon(v, "it has reappeared after it was removed")
		return
	}
	if i := slices.IndexFunc(rivals, func(other *volume) bool {
		isNewer := cmp.Or(cmp.Compare(other.rec.CreatedAt, l.CreatedAt), cmp.Compare(other.rec.Id, l.ID)) > 0
		return vs.isSettled(other) || isNewer && other.mayExist() && vs.mayHaveData(other)
	}); i >= 0 {
		vs.abandon(v, "its instance has volume "+rivals[i].rec.Id+" instead")
		return
	}
	for _, other := range rivals {
		vs.abandon(other, "its instance has volume "+l.ID+" instead")
	}
}

const (
	// listFreshFor is how long a list of agents is good enough to stop a task first, in ms.
	listFreshFor = 3_000
	// listPoll is how often a stop that waits for such a list is checked, in ms.
	listPoll = 250
	// maxListWait limits that wait, except in a quorum, since the master may refuse to list its agents.
	maxListWait = 30_000
)

// listing follows the driver's lists of agents. The times are in Unix ms.
type listing struct {
	startedAt  int64 // the last ListingAgents; 0 for a caller that sends none
	wantedAt   int64 // the last ListAgents; 0 once a later list has come
	asOf       int64 // when the last list that has arrived was started
	freshUntil int64
}

// finish records the arrival of a list. One that was asked for counts however long it took.
func (l *listing) finish(now int64) {
	l.asOf, l.freshUntil = l.startedAt, l.startedAt+listFreshFor
	if l.wantedAt != 0 && l.startedAt >= l.wantedAt {
		l.wantedAt, l.freshUntil = 0, now+listFreshFor
	}
}

// awaitFreshList reports whether the stop of a task has to wait for a new list of agents, and requests one. Only that
// shows that an agent has just been deactivated, or that the machine of another instance with volumes has just failed.
func (s *state) awaitFreshList(t *task) bool {
	l, j := &s.listing, t.job
	if !t.isEstablished() || l.startedAt == 0 {
		return false
	}
	deployedAt := j.latest().rec.CreatedAt
	predatesDeploy := l.asOf < deployedAt && deployedAt <= s.now
	if s.now < l.freshUntil && !predatesDeploy {
		return false
	}
	s.requestList()
	isInQuorum := t.class.isStateful() && t.rec.Ready && j.rec.Instances > 1
	return isInQuorum || s.now < l.wantedAt+maxListWait
}

func (s *state) requestList() {
	if s.listing.wantedAt == 0 && s.mesos.subscribed { // each subscription begins with a list
		s.listing.wantedAt = s.now
		s.call(ListAgents{})
	}
}
