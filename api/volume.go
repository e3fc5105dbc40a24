package api

import (
	"path"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Volume is a directory that a task gets: a persistent volume, a directory of its agent, or scratch space.
type Volume struct {
	// Name of a persistent volume. Each instance has its own, which outlives its tasks and the job. The path of the
	// volume `data` is in `$PERIGEE_VOLUME_DATA`. If a deploy changes the task's user, all files get the new owner.
	Name string `json:"name,omitempty" mask:"none"`
	// Mount path. Without an image, it is the name of a link in the sandbox.
	Path string `json:"path" otherwise:"target,mount,container_path" mask:"none"`
	// Size of a persistent volume, which requires one. It can grow with Mesos 1.6 or later, but not shrink. On a root
	// disk, only Mesos's disk isolators enforce it.
	Size Bytes `json:"size,omitempty"`
	// Disk for a persistent volume: `root`, the default, for a part of the agent's own disk, or `mount` for the
	// smallest whole mount disk that is large enough.
	Disk DiskType `json:"disk,omitempty" enum:"root,mount" mask:"none"`
	// Directory on the agent, which must exist there and be allowed in `images.volumes`. Without this or a name, the
	// volume is scratch space: an empty directory that is removed with the task.
	Host     string `json:"host,omitempty" otherwise:"source,host_path" mask:"none"`
	ReadOnly bool   `json:"read_only,omitempty"` // whether the task may only read it
	// The `path` of a scratch or persistent volume that also appears at this path.
	SameAs string `json:"same_as,omitempty" mask:"none"`
}

// DiskType is a type of disk resource in Mesos.
type DiskType string

// The types of disks.
const (
	DiskRoot  DiskType = "root"
	DiskMount DiskType = "mount"
)

const (
	maxVolumes           = 50
	maxPersistentVolumes = 8
	maxVolumeSize        = 1 << 20 * GiB
	// MaxJobVolumes is how many persistent volumes all instances of a job may have together.
	MaxJobVolumes = 1000
)

var volumeName = lazyregexp.New(`^[a-z][a-z0-9-]{0,31}$`)

// IsVolumeName reports whether a persistent volume may have a name.
func IsVolumeName(name string) bool { return volumeName().MatchString(name) }

// IsPersistent reports whether v is a persistent volume.
func (v Volume) IsPersistent() bool { return v.Name != "" }

// IsStateful reports whether the job has persistent volumes.
func (s *Spec) IsStateful() bool { return slices.ContainsFunc(s.Volumes, Volume.IsPersistent) }

// PersistentVolumes returns the job's persistent volumes.
func (s *Spec) PersistentVolumes() (all []Volume) {
	for _, v := range s.Volumes {
		if v.IsPersistent() {
			all = append(all, v)
		}
	}
	return all
}

// InMountOrder returns volumes in the order in which to mount them: parents before nested volumes.
func InMountOrder(volumes []Volume) []Volume {
	return slices.SortedStableFunc(slices.Values(volumes), func(a, b Volume) int {
		return strings.Compare(a.Path, b.Path)
	})
}

// setStatefulDefaults keeps a job from running two tasks for one volume.
func (s *Spec) setStatefulDefaults() {
	switch s.Kind {
	case KindService:
		s.Update.StopFirst = true
		setDefault(&s.Update.MaxUnavailable, "1")
	case KindBatch:
		setDefault(&s.MaxRunning, 1)
		fallthrough
	default:
		setDefault(&s.Isolation, IsolationFresh)
	}
}

func (p *problems) checkVolumes(s Spec) {
	all := s.Volumes[:p.checkCount("volumes", len(s.Volumes), maxVolumes)]
	meantToPersist := func(v Volume) bool { return v.Name != "" || v.Size != 0 || v.Disk != "" }
	if s.Image == "" && slices.ContainsFunc(all, func(v Volume) bool { return !meantToPersist(v) }) {
		p.forbid(true, "volumes", "without an image, a task sees the agent's own directories; "+
			"a persistent volume needs a name and a size")
		return
	}
	for i, v := range all {
		at := strict.Index("volumes", i)
		p.checkVolumePath(at+".path", v, all[:i], s.Image != "")
		switch {
		case v.SameAs != "":
			p.checkSameAs(at+".same_as", v, all)
		case meantToPersist(v):
			p.checkPersistentVolume(at, v, all[:i])
			p.checkPathIsFree(at+".path", v.Path, s.Artifacts)
		case v.Host != "":
			p.checkDirectory(at+".host", v.Host)
		default:
			p.forbid(v.ReadOnly, at+".read_only",
				"scratch space starts empty, so it would stay so; for a directory of the agent, set host")
		}
	}
	if s.IsStateful() {
		p.checkStateful(s)
	}
}

func (p *problems) checkSameAs(at string, v Volume, all []Volume) {
	switch i := slices.IndexFunc(all, func(o Volume) bool { return o.Path == v.SameAs && o.SameAs == "" }); {
	case v != Volume{Path: v.Path, SameAs: v.SameAs, ReadOnly: v.ReadOnly}:
		p.add(at, v.SameAs, "cannot be combined with name, size, disk or host: the original volume has those")
	case i < 0:
		p.add(at, v.SameAs, "%q is not the path of a scratch or persistent volume of the job", strict.Shorten(v.SameAs))
	case all[i].Host != "":
		p.add(at, v.SameAs, "names a directory of the agent: write its host here too")
	}
}

func (p *problems) checkVolumePath(at string, v Volume, earlier []Volume, inImage bool) {
	switch {
	case inImage && !p.checkDirectory(at, v.Path), !inImage && !p.checkRequired(at, v.Path, 255):
		return
	case !inImage && (strings.Contains(v.Path, "/") || strings.HasPrefix(v.Path, ".")):
		p.add(at, v.Path, "without an image, the volume is a directory in the sandbox: give its name, such as data, "+
			"without a slash or a leading dot")
		return
	case path.IsAbs(v.Path) && (isWithin(v.Path, sandboxMount) || isWithin(sandboxMount, v.Path)):
		p.add(at, v.Path, "%s is where Mesos puts the sandbox: choose another path", v.Path)
		return
	}
	if i := slices.IndexFunc(earlier, func(e Volume) bool { return e.Path == v.Path }); i >= 0 {
		p.add(at, v.Path, "%s is the path of %s too", v.Path, strict.Index("volumes", i))
	}
}

// checkPathIsFree rejects the path of a persistent volume if Mesos, the executor or an artifact needs it.
func (p *problems) checkPathIsFree(at, name string, artifacts []Artifact) {
	if reservedFileName().MatchString(name) ||
		slices.Contains([]string{"containers", "perigee-executor", "secrets"}, name) ||
		slices.ContainsFunc(managedDirs, func(dir string) bool { return isWithin(name, dir) }) {
		p.add(at, name, "%s is reserved: choose another path", strict.Shorten(name))
	} else if i := slices.IndexFunc(artifacts, func(a Artifact) bool { return isWithin(a.FileName(), name) }); i >= 0 {
		p.add(at, name, "would contain %s: give the artifact another name", strict.Index("artifacts", i))
	}
}

func (p *problems) checkPersistentVolume(at string, v Volume, earlier []Volume) {
	switch i := slices.IndexFunc(earlier, func(e Volume) bool { return e.Name == v.Name }); {
	case v.Name == "":
		p.add(at+".name", nil, "is missing: a persistent volume needs one, such as data")
	case !IsVolumeName(v.Name):
		p.add(at+".name", v.Name, "%q must be up to 32 lowercase letters, digits and -, and begin with a letter",
			strict.Shorten(v.Name))
	case i >= 0:
		p.add(at+".name", v.Name, "%s is the name of %s too", v.Name, strict.Index("volumes", i))
	}
	switch {
	case v.Size == 0:
		p.add(at+".size", nil, "is missing: a persistent volume needs one, such as 50GiB")
	case v.Size < MiB || v.Size > maxVolumeSize:
		p.add(at+".size", v.Size.String(), "must be between %s and %s", MiB, maxVolumeSize)
	}
	p.checkEnum(at+".disk", string(v.Disk), string(DiskRoot), string(DiskMount))
	p.forbid(v.Host != "", at+".host", "Mesos chooses the directory of a persistent volume")
	p.forbid(v.ReadOnly, at+".read_only", "a persistent volume starts empty, so it would stay so")
}

// checkStateful rejects the settings that contradict persistent volumes.
func (p *problems) checkStateful(s Spec) {
	if n := len(s.PersistentVolumes()); n > maxPersistentVolumes {
		p.add("volumes", n, "has %d persistent volumes, and at most %d are allowed", n, maxPersistentVolumes)
	}
	const oneWriter = "only one task at a time may use a persistent volume"
	p.forbid(s.PerAgent, "per_agent",
		"persistent volumes belong to numbered instances; use a directory of the agent instead")
	p.forbid(s.AutoMemory != nil, "auto_memory", "a fixed amount of memory is reserved with a persistent volume")
	p.forbid(s.MaxRunning > 1, "max_running", oneWriter)
	p.forbid(s.Isolation == IsolationReuse || s.Isolation == IsolationShared, "isolation",
		"each run with a persistent volume has its own container")
	p.forbid(s.Schedule != nil && s.Schedule.Overlap == OverlapAllow, "schedule.overlap", oneWriter)
	p.forbid(s.Unreachable != nil && s.Unreachable.ReplaceAfter != 0, "unreachable.replace_after",
		"a task waits for the agent that has its persistent volume, until `perigee volume abandon`")
	if u := s.Update; u != nil {
		p.forbid(u.Strategy == StrategyBlueGreen, "update.strategy", oneWriter+": use rolling or canary")
		p.forbid(u.Surge != "", "update.surge", oneWriter)
		p.forbid(u.MaxUnavailable != "" && u.MaxUnavailable != "1", "update.max_unavailable",
			"instances with persistent volumes stop before their replacements start, one at a time")
	}
}
