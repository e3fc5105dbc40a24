package executor

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/artifact"
)

// copySetting returns the job's explicit choice for all its artifacts.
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
	case !always && t.copiesWouldTakeItsDisk():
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

// copiesWouldTakeItsDisk is the only reason to mount artifacts unasked. 102349f9 mounted them by default, so a job's
// resources.disk may leave no room for copies. What the task will write is unknown, so copies may take only the
// headroom that a limit usually has.
func (t *task) copiesWouldTakeItsDisk() bool {
	const maxCopiesPercent = 25
	var all artifact.Tree
	for _, tree := range t.trees {
		if tree != nil {
			all.Bytes += tree.Bytes
			all.Entries += tree.Entries
		}
	}
	disk := int64(t.definition.Spec.Needs().Disk)
	return disk > 0 && all.MaxDiskUsage() > disk*maxCopiesPercent/100 && !t.wasNeverMounted(&all)
}

// wasNeverMounted reports whether 102349f9 copied such artifacts too. They then count toward the disk space already,
// and the job may depend on copies.
func (t *task) wasNeverMounted(all *artifact.Tree) bool {
	const (
		maxBytes   = 4 << 20
		maxEntries = 64
	)
	isSmall := all.Bytes <= maxBytes && all.Entries <= maxEntries
	return isSmall || t.reachesDocker()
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
