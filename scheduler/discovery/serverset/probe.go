package serverset

import (
	"context"
	"errors"
	"fmt"
	"path"

	"github.com/go-zookeeper/zk"

	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

// ErrUnavailable is in the errors of Probe that may end by themselves.
var ErrUnavailable = errors.New("is unavailable")

// Probe returns why a new task of a deploy could not be announced now. It changes nothing in ZooKeeper.
func (a *Announcer) Probe(ctx context.Context, job string, deploy uint32) error {
	rc := a.currentReconciler()
	if rc == nil {
		return fmt.Errorf("the announcer %w", ErrUnavailable)
	}
	rc.mu.Lock()
	spec := rc.planner.spec(a.Scheduler.View().Deploy(job, deploy))
	if !spec.isUsable() {
		rc.mu.Unlock()
		return spec.problem()
	}
	e := rc.ensembles[spec.loc.servers]
	rc.mu.Unlock()
	if e == nil { // the reconciler has yet to open it, or has too many
		return fmt.Errorf("ZooKeeper %s %w", spec.loc.servers, ErrUnavailable)
	}
	if err := e.probe(ctx, spec.loc.path); err != nil {
		return err
	}
	if reason := e.problem(spec.loc.path, job); reason != "" {
		return errors.New(reason)
	}
	return nil
}

// probe checks that a member could be created in a set, or else the first of its missing parents.
func (e *ensemble) probe(ctx context.Context, set string) error {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	session, err := e.client.Session(ctx)
	if err == nil {
		err = tryCreate(session, path.Join(set, "probe"))
	}
	if refusal, ok := errors.AsType[*zookeeper.OpError](err); ok {
		return fmt.Errorf("ServerSet %s cannot be written: %w", set, refusal.Err)
	}
	if err != nil {
		return fmt.Errorf("ZooKeeper %s %w: %w", e.servers, ErrUnavailable, err)
	}
	return nil
}

// tryCreate asks for a znode in a transaction that ZooKeeper then has to abort.
func tryCreate(session *zookeeper.Session, p string) error {
	const impossibleVersion = -2
	err := session.Multi(zookeeper.Create(p[1:], nil), zookeeper.Check(p[1:], impossibleVersion))
	failed, ok := errors.AsType[*zookeeper.OpError](err)
	switch {
	case ok && failed.Op == 1, errors.Is(err, zk.ErrNodeExists):
		return nil
	case errors.Is(err, zk.ErrNoNode) && path.Dir(p) != "/":
		return tryCreate(session, path.Dir(p))
	}
	return err
}
