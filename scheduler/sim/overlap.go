package sim

import "github.com/perigee-sched/perigee/scheduler/record"

// observeOverlaps notes the stopping tasks that need not end before the next task of their instance starts: another has
// overlapped with them, or the leader has seen their agent disconnected.
func (d *decision) observeOverlaps() {
	for _, wr := range d.Writes {
		written, ok := wr.Record.(*record.Task)
		if !ok || written.Run != "" {
			continue
		}
		for _, t := range d.live.slots[slotOf(written)] {
			if t.Id == written.Id || t.LaunchedAt == 0 {
				continue
			}
			isAway := t.State == taskUnreachable || d.absent[t.Agent] || d.hosts[t.Agent] == ""
			if written.LaunchedAt != 0 {
				d.c.tasks.overlapped[written.Id] = true
			}
			if written.LaunchedAt != 0 || isAway {
				d.c.tasks.overlapped[t.Id] = true
			}
		}
	}
}

// mayOverlap reports whether a task may still be live when another of its instance and generation starts.
func (c *checks) mayOverlap(t *record.Task) bool {
	isReleased := t.StopAt != 0 && c.tasks.overlapped[t.Id] && !c.staysUnreachable(t)
	return isReleased || c.tasks.replaceRequested[t.Id]
}
