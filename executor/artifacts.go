package executor

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/artifact"
	"github.com/perigee-sched/perigee/executor/cachedir"
)

// fetch opens the cache and PEX_ROOT, and gives the task its artifacts.
func (t *task) fetch(ctx context.Context) error {
	t.cache, t.cacheErr = t.openCache()
	if t.cacheErr != nil {
		log.Printf("no artifact cache: %v", t.cacheErr)
	}
	defer t.evictIfAlmostFull() // last, so that the task's own artifacts count as used
	if err := t.provideArtifacts(ctx); err != nil {
		return err
	}
	t.openPEXRoot()
	return nil
}

func (t *task) provideArtifacts(ctx context.Context) error {
	if len(t.definition.Spec.Artifacts) == 0 {
		return nil
	}
	if t.definition.Spec.UsesBuckets() && !t.secrets.HasBucketGrant() { // the cache may have them
		return errors.New("no scheduler has allowed the task its s3:// artifacts")
	}
	defer useExtraProcessors()()
	start := time.Now()
	f := &artifact.Fetcher{
		Owner: t.user, Cache: t.cache, IdleTimeout: t.config.FetchIdle, Timeout: t.config.FetchTotal,
		Team: api.JobKey(t.definition.Job).Team(), Logins: t.secrets.Logins(), Dirs: t.config.ArtifactDirs,
		Sign: t.secrets.SignDownload,
	}
	if err := t.openTrees(ctx, f); err != nil {
		return err
	}
	if err := t.checkCopiesFit(); err != nil {
		t.closeTrees()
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
	r.Cached = f.Downloads == 0
	r.SlowPEX = t.hasSlowPEX()
	log.Printf("fetched the artifacts in %s: %s %s", time.Since(start).Round(time.Millisecond), r.Method, r.Reason)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.artifactReport = &r
	return nil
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
	defer t.evictIfGrown() // only once, since it reads the whole cache
	for i := 0; i < len(artifacts) && t.usesTrees(); i++ {
		tree, err := f.Tree(ctx, artifacts[i])
		if err != nil {
			return err
		} else if tree == nil {
			continue
		}
		t.trees[i] = tree
		if tree.NeedsSync() {
			t.inBackground("sync the artifact cache", tree.Sync)
		}
	}
	return nil
}

// evictIfGrown starts an eviction if the task has added a tree to the cache.
func (t *task) evictIfGrown() {
	isNew := func(tree *artifact.Tree) bool { return tree != nil && tree.IsNew() }
	if slices.ContainsFunc(t.trees, isNew) {
		t.startEviction()
	}
}

// evictIfAlmostFull starts an eviction if the cache's disk is short of space, whatever has filled it.
func (t *task) evictIfAlmostFull() {
	if t.cache != nil && cachedir.IsAlmostFull(t.cache.Dir()) {
		t.startEviction()
	}
}

func (t *task) startEviction() {
	t.inBackground("evict from the artifact cache", func(context.Context) error { return t.cache.Evict() })
}

// copyArtifacts writes the artifacts into the sandbox, and notes in r if they are reflinks, or slow.
func (t *task) copyArtifacts(ctx context.Context, f *artifact.Fetcher, r *api.ArtifactReport) (err error) {
	defer t.closeTrees()
	t.manifest, err = artifact.NewManifest(t.root)
	if err != nil {
		return err
	}
	sandbox := artifact.Sandbox{Root: t.root, Owner: t.user, Manifest: t.manifest}
	allReflinks := true
	var copyTime time.Duration
	for i, a := range t.definition.Spec.Artifacts {
		start, downloads := time.Now(), f.Downloads
		isReflink := false
		if t.usesTrees() {
			isReflink, err = f.Copy(ctx, a, t.trees[i], sandbox)
		} else {
			err = f.Fetch(ctx, a, sandbox)
		}
		if errors.Is(err, syscall.ENOSPC) && t.trees[i] != nil {
			return fmt.Errorf("%w; with copy: false, artifacts are mounted, and take no space", err)
		}
		if err != nil {
			return err
		}
		allReflinks = allReflinks && isReflink
		wasOnTheAgent := f.Downloads == downloads || a.SHA256 == ""
		if wasOnTheAgent {
			copyTime += time.Since(start)
		}
	}
	if r.Reason == "" {
		r.Reason = t.slowCopyAdvice(copyTime)
	}
	if allReflinks {
		r.Method = api.ArtifactsReflink
	}
	return nil
}

// closeTrees lets the cache evict the task's artifacts. If they are new, it may exceed its size only now.
func (t *task) closeTrees() {
	for _, tree := range t.trees {
		if tree != nil {
			tree.Close()
		}
	}
	t.evictIfGrown()
	t.trees = nil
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
