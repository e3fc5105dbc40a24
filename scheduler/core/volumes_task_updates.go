package core

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// recordVolumeUse records what an update of a task shows about its volumes.
func (s *state) recordVolumeUse(t *task, u *Update) {
	if !t.class.isStateful() {
		return
	}
	t.hasFullAccount = u.givesFullAccount(t)
	ran := u.State == MesosRunning || u.State == MesosFinished || u.Report != nil && u.Report.Exited
	// The master also reports tasks as running while their agent is disconnected, but not once they were unreachable.
	isReachable := u.Source == SourceExecutor || u.State == MesosRunning && t.rec.State == taskUnreachable
	for _, v := range s.storage.byJob[t.rec.Job].attached(t.rec.Instance) {
		if isReachable && v.rec.Agent == t.rec.Agent && v.rec.UnreachableAt != 0 {
			s.editVolume(v).UnreachableAt = 0 // the next list of agents may take minutes
		}
		if v.rec.Task != t.rec.Id {
			continue
		}
		s.recordImage(v, t.class)
		s.recordSpace(v, u)
		s.recordOpening(t, v, u)
		if u.State == MesosRunning && !t.job.isOneOff() {
			s.noteInUse(v.rec.Id)
		}
		switch {
		case t.job.oneOff() == api.OneOffVerify:
			if u.State == MesosFinished || v.rec.Mount == "" && v.isLostIn(u) { // or there is nothing to erase
				v.verifiedUntil = t.rec.LaunchedAt + verificationTTL
			}
		case v.isLostIn(u):
			if !v.rec.Wiped {
				s.editVolume(v).Wiped = true
				s.emitVolume(v, "volume.lost", v.rec.Trouble())
			}
		case ran && (!v.rec.Used || v.rec.Wiped):
			rec := s.editVolume(v)
			rec.Used, rec.Wiped = true, false
		}
	}
}

// recordImage keeps what a one-off task needs of a job that may be gone by then.
func (s *state) recordImage(v *volume, cl *class) {
	user := cl.spec.User
	if cl.stageUser != nil { // a job cannot name it
		user = ""
	}
	takesOverFiles := cl.job.oneOff() == api.OneOffExec && cl.stageUser != nil && v.rec.Image == ""
	if cl.job.isOneOff() && !takesOverFiles || v.rec.Image == cl.spec.Image && v.rec.User == user {
		return
	}
	rec := s.annotateVolume(v)
	rec.Image, rec.User, rec.ImageConfig = cl.spec.Image, user, nil
	if c := cl.image; rec.Image != "" && c != nil {
		rec.ImageConfig, _ = json.Marshal( // only strings
			api.ImageConfig{Volumes: c.Volumes, Mirror: c.Mirror, Containerizers: c.Containerizers})
	}
}

// recordSpace stores a measurement, unless the master only repeats it.
func (s *state) recordSpace(v *volume, u *Update) {
	if u.Source != SourceExecutor || u.Report == nil || u.Report.Volumes == nil {
		return
	}
	if space, ok := u.Report.Volumes[v.rec.Id]; ok {
		rec := s.annotateVolume(v)
		rec.MeasuredAt, rec.UsedBytes, rec.FreeBytes = s.wall(), max(space.Used, 0), max(space.Free, 0)
	}
}

// isLostIn reports whether an update of the volume's task shows that its data is gone. If even its directory is, no
// executor starts, and only the messages of filesystem/linux and Docker tell.
func (v *volume) isLostIn(u *Update) bool {
	if u.Source != SourceAgent {
		return u.Report != nil && u.Report.LostVolume == v.rec.Id
	}
	dir := cmp.Or(v.rec.Mount, "/"+v.rec.Id)
	return strings.Contains(u.Message, dir+"' to '") && strings.Contains(u.Message, "No such file or directory") ||
		strings.Contains(u.Message, "bind source path does not exist") &&
			strings.HasSuffix(strings.TrimSuffix(u.Message, "."), dir)
}

// volumeFailure returns the message for a task that its agent has ended because of a volume, or "".
func (s *state) volumeFailure(t *task, u *Update) string {
	if !t.class.isStateful() || u.Source != SourceAgent {
		return ""
	}
	for _, v := range s.storage.byJob[t.rec.Job].attached(t.rec.Instance) {
		if v.isLostIn(u) {
			return v.describe(v.rec.Trouble())
		}
	}
	return ""
}

// diskAdvice returns a suffix for the message of a task that has exceeded a disk limit. Mesos does not name the path.
func diskAdvice(t *task) string {
	if !t.class.isStateful() {
		return ""
	}
	return "; if that is a volume, increase its size, since Mesos kills each task on it"
}
