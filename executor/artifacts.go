package executor

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/artifact"
)

// Up to this total size, copying artifacts takes about as long as mounting them.
const (
	maxCopiedBytes   = 4 << 20
	maxCopiedEntries = 64
)

// fetch opens the cache and PEX_ROOT, and gives the task its artifacts.
func (t *task) fetch(ctx context.Context) error {
	t.cache, t.cacheErr = t.openCache()
	if t.cacheErr != nil {
		log.Printf("no artifact cache: %v", t.cacheErr)
	}
	t.openPEXRoot(t.cache)
	t.startSweep(t.cache)
	if len(t.definition.Spec.Artifacts) == 0 {
		return nil
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(artifact.Parallelism))
	start := time.Now()
	f := &artifact.Fetcher{
		Owner: t.user, Cache: t.cache, IdleTimeout: t.config.FetchIdle, Timeout: t.config.FetchTotal,
		Team: api.JobKey(t.definition.Job).Team(), Logins: t.secrets.Logins(), Dirs: t.config.ArtifactDirs,
	}
	if err := t.openTrees(ctx, f); err != nil {
		return err
	}
	r := t.chooseMethod()
	if r.Method == api.ArtifactsOverlay {
		if err := t.mountArtifacts(ctx, f, &r); err != nil {
			return err
		}
	}
	if r.Method != api.ArtifactsOverlay {
		if err := t.copyArtifacts(ctx, f, &r); err != nil {
			return err
		}
	}
	r.Cached, r.SlowPEX = !f.Downloaded, t.hasSlowPEX()
	log.Printf("fetched the artifacts in %s: %s %s", time.Since(start).Round(time.Millisecond), r.Method, r.Reason)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.artifactReport = &r
	return nil
}

// copySetting returns the job's explicit choice for all its artifacts.
func (t *task) copySetting() (always, never bool) {
	for _, a := range t.definition.Spec.Artifacts {
		always, never = always || a.Copy != nil && *a.Copy, never || a.Copy != nil && !*a.Copy
	}
	return always, never && !always
}

// usesTrees reports whether the cache needs no verification at each start, because the task cannot write to it. Root
// can waive that, since it could also replace the executor.
func (t *task) usesTrees() bool {
	_, neverCopies := t.copySetting()
	return os.Getuid() == 0 && (t.isConfined() || !t.user.IsCurrent() || neverCopies)
}

// openTrees sets t.trees, with nil for each artifact that has no tree.
func (t *task) openTrees(ctx context.Context, f *artifact.Fetcher) error {
	artifacts := t.definition.Spec.Artifacts
	t.trees = make(artifact.Layers, len(artifacts))
	for i := 0; i < len(artifacts) && t.usesTrees(); i++ {
		tree, err := f.Tree(ctx, artifacts[i])
		if err != nil {
			return err
		} else if tree == nil {
			continue
		}
		t.trees[i] = tree
		if finish := tree.Finisher(); finish != nil {
			t.inBackground("sync the artifact cache", finish)
		}
		if tree.IsNew() {
			t.startEviction()
		}
	}
	return nil
}

func (t *task) startEviction() {
	t.inBackground("evict from the artifact cache", func(context.Context) error { return t.cache.Evict() })
}

// chooseMethod returns the overlay, unless there is a reason against it.
func (t *task) chooseMethod() api.ArtifactReport {
	var all artifact.Tree
	for _, tree := range t.trees {
		if tree != nil {
			all.Bytes, all.Entries = all.Bytes+tree.Bytes, all.Entries+tree.Entries
		}
	}
	hasChecksum := slices.ContainsFunc(t.definition.Spec.Artifacts, func(a api.Artifact) bool { return a.SHA256 != "" })
	r := api.ArtifactReport{Method: api.ArtifactsCopy}
	switch always, never := t.copySetting(); {
	case always:
		r.Reason = "the job sets copy: true"
	case os.Getuid() != 0:
		r.Reason, r.AgentLimited = "an overlay "+errNeedsRoot.Error(), true
	case !t.usesTrees():
		r.Reason = "the task runs as root on the agent; set copy: false if only the task reads its sandbox"
	case !hasChecksum:
		r.Reason = "only artifacts with a sha256 are cached"
	case t.cacheErr != nil:
		r.Reason, r.AgentLimited = "executor.cache_dir is unusable: "+t.cacheErr.Error(), true
	case !slices.ContainsFunc(t.trees, func(tree *artifact.Tree) bool { return tree != nil }):
		r.Reason, r.AgentLimited = "executor.cache_dir is full or unusable: see the executor's log", true
	case !never && all.Bytes <= maxCopiedBytes && all.Entries <= maxCopiedEntries:
		r.Reason = "the artifacts are small"
	case !never && t.reachesDocker():
		r.Reason = "the task can use Docker, which sees only copies; set copy: false if it mounts no artifacts there"
	default:
		r.Method = api.ArtifactsOverlay
	}
	return r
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
	return stat.Uid == t.user.UID || isInGroup && stat.Mode&0o020 != 0 || stat.Mode&0o002 != 0
}

// copyArtifacts writes the artifacts into the sandbox, and notes in r if they are reflinks.
func (t *task) copyArtifacts(ctx context.Context, f *artifact.Fetcher, r *api.ArtifactReport) (err error) {
	defer t.closeTrees()
	t.manifest, err = artifact.NewManifest(t.root)
	if err != nil {
		return err
	}
	sandbox, allReflinks := artifact.Sandbox{Root: t.root, Owner: t.user, Manifest: t.manifest}, true
	for i, a := range t.definition.Spec.Artifacts {
		isReflink := false
		if t.trees[i] == nil {
			err = f.Fetch(ctx, a, sandbox)
		} else if isReflink, err = t.trees[i].CopyTo(ctx, sandbox); err != nil {
			err = artifact.Blame(a, fmt.Errorf("copy into the sandbox: %w", err))
		}
		if err != nil {
			return err
		}
		allReflinks = allReflinks && isReflink
	}
	if allReflinks {
		r.Method = api.ArtifactsReflink
	}
	return nil
}

// closeTrees lets the cache evict the task's artifacts. If they are new, it may exceed its size only now.
func (t *task) closeTrees() {
	hasNew := false
	for _, tree := range t.trees {
		if tree != nil {
			tree.Close()
			hasNew = hasNew || tree.IsNew()
		}
	}
	t.trees = nil
	if hasNew {
		t.startEviction()
	}
}

// unchangedArtifacts returns a function that reports whether a file in t.root is as an artifact has it.
func (t *task) unchangedArtifacts() func(name string) bool {
	if t.overlay != nil {
		return func(name string) bool { return t.trees.IsUnchanged(t.overlay.upper, t.root, name) }
	} else if t.manifest == nil {
		return nil
	}
	isUnchanged, err := t.manifest.Unchanged()
	if err != nil {
		log.Printf("some artifacts may count as outputs: %v", err)
	}
	return isUnchanged
}

// removeArtifacts leaves only the task's own files in the sandbox. Its processes have exited.
func (t *task) removeArtifacts() {
	var err error
	if t.overlay != nil {
		err = t.unmountArtifacts()
	} else if t.manifest != nil {
		err = t.manifest.Remove()
	}
	if err != nil {
		log.Printf("remove artifacts: %v", err)
	}
	t.closeTrees()
}
