package rollup

import (
	"cmp"
	"context"
	"maps"
	"slices"
)

// Period is the time that a query's result covers.
type Period struct {
	From, To int64
	// Since is the first time that is recorded, or 0 if none is. Missing is the time after it that is not.
	Since, Missing int64
}

// maxLag is how far the newest bucket may be behind the clock before that time counts as missing.
const maxLag = 2 * Minute

// read calls yield with the buckets from from to to, and returns the period that they cover. from must be rounded.
// Both ends are rounded down, so that consecutive periods neither overlap nor leave anything out.
func (a *Archive) read(
	ctx context.Context, t *tree, from, to, maxWidth int64, shard int, yield func(*Bucket) error,
) (Period, error) {
	now := a.Now()
	p, end := Period{From: from, To: now}, MinuteAt(now).End()
	if to < now {
		p.To = t.round(to)
		end = p.To
	}
	var sum Header
	err := a.LoadUsage(ctx, t.within(root, from, end, maxWidth), shard, func(b *Bucket) error {
		sum.add(b.Header)
		return yield(b)
	})
	if sum.Covered > 0 {
		if end > now-maxLag && sum.Through > p.To-maxLag {
			p.To = sum.Through
		}
		p.Since, p.Missing = sum.First, p.To-sum.First-sum.Covered
	}
	p.To = max(p.To, p.From)
	return p, err
}

// futurePeriod returns a period that has not begun. Rounding its start down would give it the current minute.
func futurePeriod(from, to int64) Period {
	if to == Forever {
		to = from
	}
	return Period{From: from, To: to}
}

// Totals returns the usage of all jobs from from to to. An end in the future stands for now.
func (a *Archive) Totals(ctx context.Context, from, to int64) (Jobs, Period, error) {
	jobs := Jobs{}
	p, err := a.scan(ctx, from, to, func(b *Bucket) error { return b.AddTo(jobs) })
	return jobs, p, err
}

// JobTimes says when a job was created, and when its current deploy was.
type JobTimes struct{ Created, Deployed int64 }

// Recent returns the usage of the jobs in times, from from until now. It leaves out the buckets that end before a job
// was created. newRuns counts the runs in buckets that begin after its deploy.
func (a *Archive) Recent(
	ctx context.Context, from int64, times map[string]JobTimes,
) (jobs Jobs, newRuns map[string]float64, p Period, err error) {
	jobs, newRuns = Jobs{}, map[string]float64{}
	p, err = a.scan(ctx, from, Forever, func(b *Bucket) error {
		return b.each("", func(job []byte, s *Sums) {
			if at, ok := times[string(job)]; ok && b.Through > at.Created {
				jobs.Of(string(job)).Add(s)
				if s.Runs > 0 && b.First >= at.Deployed {
					newRuns[string(job)] += s.Runs
				}
			}
		})
	})
	return jobs, newRuns, p, err
}

// Forever is the end of a period that lasts until now.
const Forever int64 = 1 << 60

func (a *Archive) scan(ctx context.Context, from, to int64, yield func(*Bucket) error) (Period, error) {
	if from > a.Now() {
		return futurePeriod(from, to), nil
	}
	t, err := a.tree(ctx)
	if err != nil {
		return Period{}, err
	}
	return a.read(ctx, t, t.round(from), to, Day, AllShards, yield)
}

// Series is the usage of one job over time.
type Series struct {
	Period
	Step   int64
	Points []*Point // oldest first; only for steps of which something is recorded
}

// Point is the usage in one step of a Series.
type Point struct {
	Start   int64
	Covered int64 // how much of the step is recorded
	Sums
}

// maxPoints is the number of points beyond which a series has the next larger step, if there is one.
const maxPoints = 200

// Series returns the usage of a job from from to to. An end in the future stands for now.
func (a *Archive) Series(ctx context.Context, job string, from, to int64) (*Series, error) {
	return a.series(ctx, shardOf(job), from, to, func(b *Bucket, sum *Sums) error {
		return b.each(job, func(_ []byte, s *Sums) { sum.Add(s) })
	})
}

// SeriesOfAll is like Series for the sum of the jobs that match. It has to read all shards.
func (a *Archive) SeriesOfAll(ctx context.Context, matches func(job string) bool, from, to int64) (*Series, error) {
	return a.series(ctx, AllShards, from, to, func(b *Bucket, sum *Sums) error {
		return b.each("", func(job []byte, s *Sums) {
			if matches(string(job)) {
				sum.Add(s)
			}
		})
	})
}

func (a *Archive) series(
	ctx context.Context, shard int, from, to int64, add func(*Bucket, *Sums) error,
) (*Series, error) {
	if from > a.Now() {
		return &Series{Period: futurePeriod(from, to), Step: Minute}, nil
	}
	t, err := a.tree(ctx)
	if err != nil {
		return nil, err
	}
	out, end := new(Series), min(to, a.Now())
	finest := max(t.resolution(root, from, end), (end-from)/maxPoints)
	for _, out.Step = range []int64{Minute, TenMinutes, Hour, 4 * Hour, Day} {
		if out.Step >= finest {
			break
		}
	}
	points := map[int64]*Point{}
	out.Period, err = a.read(ctx, t, floor(from, out.Step), to, out.Step, shard, func(b *Bucket) error {
		start := floor(b.Key.Start(), out.Step)
		p := points[start]
		if p == nil {
			p = &Point{Start: start}
			points[start] = p
		}
		p.Covered += b.Covered
		return add(b, &p.Sums)
	})
	out.Points = slices.SortedFunc(maps.Values(points), func(a, b *Point) int { return cmp.Compare(a.Start, b.Start) })
	return out, err
}
