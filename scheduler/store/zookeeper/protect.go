package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/go-zookeeper/zk"
	"golang.org/x/sync/errgroup"
)

// maxProtecting is how many znodes Protect works on at once.
const maxProtecting = 16

// Protect replaces the rights of everyone with those of the credentials, in the chroot and in all znodes below it. It
// keeps the rights of other users, and returns the number of changed znodes. It may be interrupted and repeated.
func (c *Client) Protect(ctx context.Context) (int, error) {
	s, err := c.Session(ctx)
	if err != nil {
		return 0, err
	}
	var changed atomic.Int64
	// Parents come first, so that nobody can add a child after they were listed.
	for level := []string{c.options.Chroot}; len(level) > 0 && err == nil; {
		level, err = s.protectLevel(ctx, level, &changed)
	}
	return int(changed.Load()), err
}

// protectLevel protects znodes, and returns the paths of their children.
func (s *Session) protectLevel(ctx context.Context, paths []string, changed *atomic.Int64) ([]string, error) {
	var mu sync.Mutex
	var below []string
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxProtecting)
	for _, path := range paths {
		group.Go(func() error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			children, err := s.protect(path, changed)
			if err != nil && !errors.Is(err, zk.ErrNoNode) { // a compaction may have deleted it
				return fmt.Errorf("%s: %w", path, s.translateError(err))
			}
			mu.Lock()
			defer mu.Unlock()
			for _, name := range children {
				below = append(below, path+"/"+name)
			}
			return nil
		})
	}
	err := group.Wait()
	return below, err
}

// protect protects one znode, and returns the names of its children.
func (s *Session) protect(path string, changed *atomic.Int64) ([]string, error) {
	acl, stat, err := s.conn.GetACL(path)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(acl, isForEveryone) {
		own := s.client.acl[0]
		acl = slices.DeleteFunc(acl, func(a zk.ACL) bool { return isForEveryone(a) || a.ID == own.ID })
		if stat, err = s.conn.SetACL(path, append(acl, own), stat.Aversion); err != nil {
			return nil, err
		}
		changed.Add(1)
	}
	if stat.NumChildren == 0 {
		return nil, nil
	}
	children, _, err := s.conn.Children(path)
	return children, err
}

func isForEveryone(a zk.ACL) bool { return a.Scheme == "world" }
