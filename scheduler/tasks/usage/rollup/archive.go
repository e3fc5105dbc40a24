package rollup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
)

// Archive maintains and queries the buckets of a Store. Its methods are safe for concurrent use.
type Archive struct {
	Store
	// MaxBytes limits the size of the buckets; 0 leaves only the limit on their number.
	MaxBytes int64
	// Now returns the time.
	Now func() int64
}

// OpenFor is how long after its end a minute may still be amended by late measurements.
const OpenFor = 10 * Minute

func (a *Archive) tree(ctx context.Context) (*tree, error) {
	headers, err := a.UsageHeaders(ctx)
	return newTree(headers), err
}

// Compact rolls up the buckets that have ended, and then deletes those beyond the limits.
func (a *Archive) Compact(ctx context.Context) error {
	t, err := a.tree(ctx)
	if err != nil {
		return err
	}
	due := slices.DeleteFunc(slices.Collect(maps.Keys(t.children)), func(k Key) bool {
		return k == root || k.End() > a.Now()-OpenFor
	})
	slices.SortFunc(due, func(a, b Key) int { return cmp.Compare(a.level(), b.level()) })
	for _, k := range due {
		if keys, sum := t.bestOfChildren(k); sum.Supersedes(t.stored[k]) {
			t.stored[k], err = a.rollUp(ctx, k, keys)
			if err != nil {
				return fmt.Errorf("roll up usage: %w", err)
			}
		}
	}
	keep := retained(t.stored, a.Now(), a.MaxBytes)
	for k := range t.stored {
		if keep[k] {
			continue
		}
		if err := a.DeleteUsage(ctx, k); err != nil {
			return fmt.Errorf("delete old usage: %w", err)
		}
	}
	return nil
}

// rollUp stores the sum of parts as the bucket k.
func (a *Archive) rollUp(ctx context.Context, k Key, parts []Key) (Header, error) {
	sum, jobs := Header{Key: k}, Jobs{}
	err := a.LoadUsage(ctx, parts, AllShards, func(b *Bucket) error {
		sum.add(b.Header)
		return b.AddTo(jobs)
	})
	if err != nil {
		return sum, err
	}
	b := NewBucket(sum, jobs)
	return b.Header, a.PutUsage(ctx, b)
}

// Pull copies the buckets of which another scheduler has a better version, newest first.
func (a *Archive) Pull(ctx context.Context, from Source) error {
	theirs, err := from.UsageHeaders(ctx)
	if err != nil {
		return err
	}
	own, err := a.UsageHeaders(ctx)
	if err != nil {
		return err
	}
	merged := make(map[Key]Header, len(own))
	for _, h := range own {
		merged[h.Key] = h
	}
	var wanted []Key
	for _, h := range theirs {
		if h.Supersedes(merged[h.Key]) {
			merged[h.Key], wanted = h, append(wanted, h.Key)
		}
	}
	keep := retained(merged, a.Now(), a.MaxBytes)
	wanted = slices.DeleteFunc(wanted, func(k Key) bool { return !keep[k] })
	slices.SortFunc(wanted, func(a, b Key) int { return cmp.Or(cmp.Compare(b.End(), a.End()), cmp.Compare(b, a)) })
	return from.LoadUsage(ctx, wanted, AllShards, func(b *Bucket) error {
		if err := b.each("", func([]byte, *Sums) {}); err != nil {
			return err
		}
		return a.PutUsage(ctx, b)
	})
}

// Latest returns the newest minute within OpenFor of now, or nil if there is none.
func (a *Archive) Latest(ctx context.Context) (latest *Bucket, err error) {
	headers, err := a.UsageHeaders(ctx)
	if err != nil {
		return nil, err
	}
	now, newest := a.Now(), root
	for _, h := range headers {
		if h.Key.level() == 0 && max(h.Through-now, now-h.Through) < OpenFor {
			newest = max(newest, h.Key)
		}
	}
	if newest == root {
		return nil, nil
	}
	err = a.LoadUsage(ctx, []Key{newest}, AllShards, func(b *Bucket) error {
		latest = b
		return nil
	})
	return latest, err
}
