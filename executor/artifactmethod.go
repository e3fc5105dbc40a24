package executor

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/artifact"
)

// copySetting returns the job's choice for all its artifacts. Only a deploy with api.FirstDefaults may have none.
func (t *task) copySetting() (always, never bool) {
	says := func(want bool) bool {
		return slices.ContainsFunc(t.definition.Spec.Artifacts,
			func(a api.Artifact) bool { return a.Copy != nil && *a.Copy == want })
	}
	always = says(true)
	return always, !always && says(false)
}

// chooseMethod decides whether the task's artifacts are copied or mounted.
func (t *task) chooseMethod() api.ArtifactReport {
	switch always, never := t.copySetting(); {
	case never:
		return t.overlayIfPossible()
	case !always && t.firstDefaultsMount():
		return api.ArtifactReport{Method: api.ArtifactsOverlay,
			Reason: "copies would take more than a quarter of resources.disk; raise that, or set copy"}
	}
	return api.ArtifactReport{Method: api.ArtifactsCopy}
}

func (t *task) overlayIfPossible() api.ArtifactReport {
	agentLimited := func(reason string) api.ArtifactReport {
		return api.ArtifactReport{Method: api.ArtifactsCopy, Reason: reason, AgentLimited: true}
	}
	switch {
	case os.Getuid() != 0:
		return agentLimited("an overlay " + errNeedsRoot.Error())
	case !t.hasCacheableArtifact():
		return api.ArtifactReport{Method: api.ArtifactsCopy, Reason: "only artifacts with a sha256 are cached"}
	case t.cacheErr != nil:
		return agentLimited("executor.cache_dir is unusable: " + t.cacheErr.Error())
	case !slices.ContainsFunc(t.trees, func(tree *artifact.Tree) bool { return tree != nil }):
		return agentLimited("executor.cache_dir is full or unusable: see the executor's log")
	}
	return api.ArtifactReport{Method: api.ArtifactsOverlay}
}

func (t *task) hasCacheableArtifact() bool {
	return slices.ContainsFunc(t.definition.Spec.Artifacts, func(a api.Artifact) bool { return a.SHA256 != "" })
}

// slowCopy is the time above which a task's timeline suggests mounting.
const slowCopy = time.Second

// slowCopyAdvice tells the owner of a job how to avoid a slow copy. It returns "" for a fast one.
func (t *task) slowCopyAdvice(took time.Duration) string {
	if took <= slowCopy {
		return ""
	}
	const finding = "copying took over a second; "
	if !t.hasCacheableArtifact() {
		return finding + "with a sha256 and copy: false, artifacts are mounted instead"
	}
	return finding + "with copy: false, artifacts are mounted instead"
}

// cachedSize returns the size of all artifacts that could be mounted.
func (t *task) cachedSize() (all artifact.Tree) {
	for _, tree := range t.trees {
		if tree != nil {
			all.Bytes += tree.Bytes
			all.Entries += tree.Entries
		}
	}
	return all
}

// checkCopiesFit refuses copies that exceed the task's disk limit by themselves. Mesos would notice only at its next
// check, perhaps after the deploy has succeeded.
func (t *task) checkCopiesFit() error {
	always, _ := t.copySetting()
	copies, disk := api.Bytes(t.cachedSize().Bytes), t.diskLimit()
	exceedsLimit := disk > 0 && copies > disk
	if always && exceedsLimit && t.definition.Defaults >= api.CopyingDefaults {
		return fmt.Errorf("copies of the artifacts need %d MiB, and resources.disk is %s: "+
			"raise that, or mount them with copy: false and no copy: true",
			(copies+api.MiB-1)/api.MiB, disk)
	}
	return nil
}

// diskLimit returns the disk space of the task's sandbox, or 0 if it has no limit.
func (t *task) diskLimit() api.Bytes {
	spec := t.definition.Spec
	if own := t.definition.Resources; own != nil {
		spec.Resources = *own
	}
	return spec.Needs().Disk
}

// firstDefaultsMount is the default of copy in api.FirstDefaults, which stored deploys keep: large artifacts are
// mounted if their copies would take much of resources.disk, unless Docker may have to see them.
func (t *task) firstDefaultsMount() bool {
	const (
		maxCopiesPercent = 25
		maxSmallBytes    = 4 << 20
		maxSmallEntries  = 64
	)
	all, disk := t.cachedSize(), int64(t.definition.Spec.Needs().Disk)
	isSmall := all.Bytes <= maxSmallBytes && all.Entries <= maxSmallEntries
	takesItsDisk := disk > 0 && all.MaxDiskUsage() > disk*maxCopiesPercent/100
	return takesItsDisk && !isSmall && !t.reachesDocker()
}

// dockerSocket is where Docker's clients look by default.
const dockerSocket = "/var/run/docker.sock"

// reachesDocker reports whether the task could ask the agent's Docker engine to mount its sandbox.
func (t *task) reachesDocker() bool {
	spec := &t.definition.Spec
	if spec.Env["DOCKER_HOST"] != "" || t.config.Environment["DOCKER_HOST"] != "" ||
		slices.ContainsFunc(spec.Volumes, func(v api.Volume) bool { return filepath.Base(v.Host) == "docker.sock" }) {
		return true
	}
	info, err := os.Stat(dockerSocket) // in an image, a volume may have its directory
	if err != nil {
		return false
	}
	stat := info.Sys().(*syscall.Stat_t)
	isInGroup := stat.Gid == t.user.GID || slices.Contains(t.user.Groups, stat.Gid)
	groupMayWrite := isInGroup && stat.Mode&syscall.S_IWGRP != 0
	return stat.Uid == t.user.UID || groupMayWrite || stat.Mode&syscall.S_IWOTH != 0
}
