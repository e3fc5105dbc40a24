package placement

import "slices"

// Users choose how many sizes their runs have, and each size is a lane that passes, preemption and explanations visit.
// So only the oldest sizes of a build are in the queue's order. The others overflow, and a pass tries them only if an
// offer is large enough.

// maxOrderedSizes is how many sizes of a sizeGroup are in the order, and how many more a pass tries.
const maxOrderedSizes = 256

// sizeGroup has the lanes that differ only in size.
type sizeGroup struct {
	ordered  int
	overflow []overflowLane // oldest first; may include empty ones
	tasks    int            // queued in the overflow
	least    Amounts        // a lower bound of their needs
}

type sizeGroupKey struct {
	family   *family
	share    *share
	priority int32
}

// overflowLane has a copy of the lane's need, so that a scan reads only one array.
type overflowLane struct {
	*lane
	need Amounts
}

func (l *lane) groupKey() sizeGroupKey { return sizeGroupKey{l.class.family, l.share, l.priority} }

// addLane adds a new lane to the order, or to the overflow of its group.
func (q *queue) addLane(l *lane) {
	q.lanes[l.laneKey] = l
	if l.pinned || !l.class.HasSizes() {
		q.order = append(q.order, l)
		return
	}
	g := q.sizeGroups[l.groupKey()]
	if g == nil {
		g = &sizeGroup{}
		q.sizeGroups[l.groupKey()] = g
	}
	l.group = g
	if g.ordered < maxOrderedSizes {
		g.ordered++
		q.order = append(q.order, l)
		return
	}
	if len(g.overflow) == 0 {
		g.least = l.class.need
		q.overflowing = append(q.overflowing, g)
	}
	g.least = g.least.Min(l.class.need)
	g.overflow = append(g.overflow, overflowLane{l, l.class.need})
	l.overflows = true
	q.overflowLanes++
}

// removeLane removes an empty lane, and gives its place in the order to the oldest one of the overflow.
func (q *queue) removeLane(l *lane) {
	delete(q.lanes, l.laneKey) // order drops it in the next pass
	l.tasks = nil
	g := l.group
	if g == nil {
		return
	}
	if l.overflows {
		q.overflowLanes--
	} else {
		g.ordered--
	}
	if len(g.overflow) > 0 {
		q.refill(g)
	}
	if g.ordered == 0 {
		delete(q.sizeGroups, l.groupKey())
	}
}

// refill moves lanes from a group's overflow to the order while that has space, and drops empty ones.
func (q *queue) refill(g *sizeGroup) {
	for g.ordered < maxOrderedSizes && g.tasks > 0 {
		next := g.overflow[0].lane
		g.overflow[0] = overflowLane{}
		g.overflow = g.overflow[1:]
		if next.n == 0 {
			continue
		}
		next.overflows = false
		next.class.blocked = false // it may have missed offers
		g.tasks -= next.n
		g.ordered++
		q.overflowLanes--
		q.order = append(q.order, next)
		q.hasRefilled = true
	}
	if isMostlyEmpty := len(g.overflow) > 2*g.tasks; isMostlyEmpty {
		g.overflow = slices.DeleteFunc(g.overflow, func(l overflowLane) bool { return l.n == 0 })
	}
	if len(g.overflow) == 0 {
		q.overflowing = slices.DeleteFunc(q.overflowing, func(other *sizeGroup) bool { return other == g })
	}
}

// count adds n to the queued tasks of a lane.
func (l *lane) count(n int) {
	l.n += n
	if l.overflows {
		l.group.tasks += n
	}
}

// fittingOverflow returns the oldest lanes of each overflow that the largest offered amounts cover.
func (p *Placer) fittingOverflow() (lanes []*lane) {
	if len(p.overflowing) == 0 {
		return nil
	}
	var largest Amounts
	for _, a := range p.offered {
		largest = largest.Max(a.free)
	}
	for _, g := range p.overflowing {
		if !largest.covers(g.least) {
			continue
		}
		limit := len(lanes) + maxOrderedSizes
		for i := 0; i < len(g.overflow) && len(lanes) < limit; i++ {
			if l := &g.overflow[i]; largest.covers(l.need) && l.n > 0 {
				lanes = append(lanes, l.lane)
			}
		}
	}
	return lanes
}

// Overflow yields how many queued tasks Waiting and Lanes omit, each time with a class of their deploy.
func (p *Placer) Overflow(yield func(*Class, int) bool) {
	for _, g := range p.overflowing {
		if !yield(g.overflow[0].class, g.tasks) {
			return
		}
	}
}
