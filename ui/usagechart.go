package ui

import (
	"fmt"
	"html/template"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// chart is one quantity of a job over time.
type chart struct {
	Name string
	// Summary has the averages over the period.
	Summary string
	SVG     template.HTML
}

// quantity describes a chart. area and line return false for a point without a value; line may be nil.
type quantity struct {
	name       string
	area, line func(*api.UsageAverage) (float64, bool)
	lineName   string // what the line shows
	isCount    bool   // the axis has whole numbers
	isShare    bool   // the summary relates the area to the line, since idle time dilutes the average of each
	format     func(float64) string
	unit       func(top float64) float64 // in which the top of the axis is a round number
}

// minBusyTasks is the average number of tasks below which a job's average usage says little about its tasks.
const minBusyTasks = 0.5

// chartsOf draws the usage of a job. tasks is the name of its tasks: instances or runs.
func chartsOf(h *api.UsageHistory, tasks string) []chart {
	var taskSum float64
	for i := range h.Points {
		taskSum += h.Points[i].Tasks
	}
	isMostlyIdle := taskSum < minBusyTasks*float64(len(h.Points))
	ofAmounts := func(q quantity, of func(api.CPUsAndMemory) float64) quantity {
		q.lineName = "requested"
		q.isShare = isMostlyIdle
		q.line = func(p *api.UsageAverage) (float64, bool) { return of(p.Requested), true }
		q.area = func(p *api.UsageAverage) (float64, bool) {
			if p.Used == nil {
				return 0, false
			}
			return of(*p.Used), true
		}
		return q
	}
	one := func(float64) float64 { return 1 }
	binary := func(top float64) float64 { return math.Pow(1024, max(2, math.Floor(math.Log2(top)/10))) }
	var all []chart
	for _, q := range []quantity{
		ofAmounts(quantity{name: "CPUs", format: formatAverage, unit: one},
			func(a api.CPUsAndMemory) float64 { return a.CPUs }),
		ofAmounts(quantity{name: "Memory", unit: binary,
			format: func(n float64) string { return formatBytes(api.Bytes(n)) }},
			func(a api.CPUsAndMemory) float64 { return float64(a.Memory) }),
		taskQuantity(h, tasks),
	} {
		all = append(all, chart{q.name, q.summary(h), plot{q, h, q.top(h)}.draw()})
	}
	return all
}

// taskQuantity describes the ready and wanted instances of a service. Where none are recorded, it counts the tasks on
// agents.
func taskQuantity(h *api.UsageHistory, name string) quantity {
	q := quantity{name: name, isCount: true, format: formatAverage, unit: func(float64) float64 { return 1 }}
	if !slices.ContainsFunc(h.Points, func(p api.UsageAverage) bool { return p.Instances != nil }) {
		q.area = func(p *api.UsageAverage) (float64, bool) { return p.Tasks, true }
		return q
	}
	of := func(value func(*api.InstanceAverage) float64) func(*api.UsageAverage) (float64, bool) {
		return func(p *api.UsageAverage) (float64, bool) {
			if p.Instances == nil {
				return 0, p.Tasks == 0 // it wanted none, or an earlier version did not count them
			}
			return value(p.Instances), true
		}
	}
	q.name, q.lineName = "Ready instances", "wanted"
	q.area = of(func(n *api.InstanceAverage) float64 { return n.Ready })
	q.line = of(func(n *api.InstanceAverage) float64 { return n.Wanted })
	return q
}

// formatAverage keeps two digits of the small averages that short runs have.
func formatAverage(n float64) string {
	if n > 0 && n < 0.1 {
		scale := math.Pow10(1 - int(math.Floor(math.Log10(n))))
		return strconv.FormatFloat(math.Round(n*scale)/scale, 'f', -1, 64)
	}
	return formatCPUs(n)
}

// span returns the time that a point covers. The first and the last may be shorter than a step.
func span(h *api.UsageHistory, p *api.UsageAverage) (from, to time.Time) {
	from, to = p.At, p.At.Add(h.Step.Std())
	if since := h.Period.Since; since != nil && since.After(from) {
		from = *since
	}
	if to.After(h.Period.To) {
		to = h.Period.To
	}
	return from, to
}

// summary returns the averages over the recorded time. That of the area leaves out the points without a value.
func (q quantity) summary(h *api.UsageHistory) string {
	var area, line, seconds, recorded float64
	for i := range h.Points {
		p := &h.Points[i]
		from, to := span(h, p)
		weight := to.Sub(from).Seconds()
		if a, ok := q.area(p); ok {
			area, seconds = area+a*weight, seconds+weight
		}
		if q.line == nil {
			continue
		}
		if l, ok := q.line(p); ok {
			line, recorded = line+l*weight, recorded+weight
		}
	}
	if seconds == 0 {
		return "not measured"
	}
	used, qualifier := area/seconds, ""
	if q.line == nil {
		if used < 1 { // runs are brief, and a fraction of one says little
			return formatDuration(time.Duration(area*float64(time.Second))) + " of run time"
		}
		return q.format(used) + " on average"
	}
	if seconds < recorded {
		qualifier = " (where measured)"
	}
	requested := line / recorded
	if requested == 0 && used == 0 {
		return "none in this period"
	}
	if q.isShare && requested > 0 {
		return formatShare(used/requested) + " of the request" + qualifier + " on average"
	}
	return formatMean(q, used) + qualifier + " of " + formatMean(q, requested) + " on average"
}

// formatMean formats an average without the digits that nobody reads.
func formatMean(q quantity, n float64) string {
	const smallest = 0.01
	if n > 0 && n < smallest {
		return "under " + q.format(smallest)
	}
	return q.format(n)
}

func formatShare(share float64) string {
	if share > 0 && share < 0.01 {
		return "under 1%"
	}
	return fmt.Sprintf("%.0f%%", 100*share)
}

// top returns a round number above all values, whose half is round too.
func (q quantity) top(h *api.UsageHistory) float64 {
	var highest float64
	for i := range h.Points {
		a, _ := q.area(&h.Points[i])
		highest = max(highest, a)
		if q.line != nil {
			l, _ := q.line(&h.Points[i])
			highest = max(highest, l)
		}
	}
	if highest == 0 {
		return 2 * q.unit(1)
	}
	highest *= 1.05
	unit := q.unit(highest)
	unit *= math.Pow10(int(math.Floor(math.Log10(highest / unit))))
	for _, n := range []float64{1.2, 1.6, 2, 2.4, 3, 4, 6, 8} {
		splitsTasks := q.isCount && unit == 1 && math.Mod(n, 2) != 0
		if n*unit >= highest && !splitsTasks {
			return n * unit
		}
	}
	return 10 * unit
}

// plot draws a chart as SVG. It fills the width that it gets: labels are placed in percent, and shapes are in a
// stretched box of 1000 × 100.
type plot struct {
	quantity
	*api.UsageHistory
	top float64
}

// The plot's area, in pixels. Deploys are labelled above it, and times below.
const plotTop, plotHeight, plotBottom = 20, 104, 18

// x returns the position of a time, from 0 to 1000.
func (p plot) x(t time.Time) float64 {
	length := max(p.Period.To.Sub(p.start()), time.Second)
	return math.Round(min(max(float64(t.Sub(p.start()))/float64(length), 0), 1)*10_000) / 10
}

// start leaves out the part of the first step that is before the recording began.
func (p plot) start() time.Time {
	if since := p.Period.Since; since != nil && since.Sub(p.Period.From) < p.Step.Std() {
		return *since
	}
	return p.Period.From
}

func (p plot) draw() template.HTML {
	var b strings.Builder
	fmt.Fprintf(&b, `<svg width="100%%" height="%d" role="img" aria-label="%s over time">`,
		plotTop+plotHeight+plotBottom, p.name)
	for i, label := range []string{p.format(p.top), p.format(p.top / 2), "0"} {
		y := plotTop + i*plotHeight/2
		fmt.Fprintf(&b, `<line class="rule" x2="100%%" y1="%d.5" y2="%[1]d.5"/>`+
			`<text class="amount" x="-6" y="%d">%s</text>`, y, y+4, label)
	}
	fmt.Fprintf(&b, `<svg y="%d" height="%d" viewBox="0 0 1000 100" preserveAspectRatio="none">`, plotTop, plotHeight)
	p.drawGaps(&b)
	edge, filled := p.paths(p.area)
	fmt.Fprintf(&b, `<path class="area" d="%s"/><path class="used" d="%s"/>`, filled, edge)
	if p.line != nil {
		edge, _ = p.paths(p.line)
		fmt.Fprintf(&b, `<path class="requested" d="%s"/>`, edge)
	}
	p.drawTooltips(&b)
	b.WriteString(`</svg>`)
	p.drawTimes(&b)
	p.drawDeploys(&b)
	b.WriteString(`</svg>`)
	return template.HTML(b.String())
}

// paths returns the upper edge of a series, and the area below it. Both are interrupted where it has no values.
func (p plot) paths(value func(*api.UsageAverage) (float64, bool)) (edge, area string) {
	var edges, areas, run strings.Builder
	var first float64
	var next time.Time // at which the run of points continues
	endRun := func() {
		if run.Len() > 0 {
			fmt.Fprintf(&edges, "M%g %s", first, run.String()[1:])
			fmt.Fprintf(&areas, "M%g 100%sV100Z", first, run.String())
			run.Reset()
		}
	}
	for i := range p.Points {
		v, ok := value(&p.Points[i])
		if !ok {
			continue
		}
		from, to := span(p.UsageHistory, &p.Points[i])
		if !from.Equal(next) {
			endRun()
			first = p.x(from)
		}
		fmt.Fprintf(&run, "V%.1fH%g", 100-v/p.top*100, p.x(to))
		next = to
	}
	endRun()
	return edges.String(), areas.String()
}

// drawGaps shades the times for which the area has no value, so that they are not mistaken for zero.
func (p plot) drawGaps(b *strings.Builder) {
	next := p.start()
	shadeUntil := func(t time.Time) {
		if width := p.x(t) - p.x(next); width > 0 {
			fmt.Fprintf(b, `<rect class="gap" x="%g" width="%.1f" height="100"/>`, p.x(next), width)
		}
	}
	for i := range p.Points {
		if _, ok := p.area(&p.Points[i]); ok {
			from, to := span(p.UsageHistory, &p.Points[i])
			shadeUntil(from)
			next = to
		}
	}
	shadeUntil(p.Period.To)
}

func (p plot) drawTooltips(b *strings.Builder) {
	b.WriteString(`<g class="points">`)
	for i := range p.Points {
		point := &p.Points[i]
		text := "not measured"
		if v, ok := p.area(point); ok {
			text = p.format(v)
		}
		if p.line != nil {
			if v, ok := p.line(point); ok {
				text += ", " + p.format(v) + " " + p.lineName
			}
		}
		from, to := span(p.UsageHistory, point)
		fmt.Fprintf(b, `<rect x="%g" width="%.1f" height="100"><title>%s: %s</title></rect>`,
			p.x(from), p.x(to)-p.x(from), point.At.UTC().Format("2 Jan 15:04 UTC"), text)
	}
	b.WriteString(`</g>`)
}

// drawTimes labels the axis with ages, which mean the same in every time zone.
func (p plot) drawTimes(b *strings.Builder) {
	const day, y = 24 * time.Hour, plotTop + plotHeight + 14
	fmt.Fprintf(b, `<text class="amount" x="100%%" y="%d">now</text>`, y)
	var every time.Duration
	for _, every = range []time.Duration{15 * time.Second, time.Minute, 2 * time.Minute, 5 * time.Minute,
		15 * time.Minute, 30 * time.Minute, time.Hour, 3 * time.Hour, 6 * time.Hour, 12 * time.Hour,
		day, 2 * day, 7 * day} {
		if p.Period.To.Sub(p.start()) < 5*every {
			break
		}
	}
	for age := every; p.x(p.Period.To.Add(-age)) > 30; age += every {
		label := api.Duration(age).String()
		if every >= day {
			label = fmt.Sprintf("%dd", age/day)
		}
		fmt.Fprintf(b, `<text x="%.2f%%" y="%d">%s ago</text>`, p.x(p.Period.To.Add(-age))/10, y, label)
	}
}

// drawDeploys marks deploys. Of those that are close together, only the latest has a label.
func (p plot) drawDeploys(b *strings.Builder) {
	const labelWidth = 90
	labelled := math.Inf(1)
	for i := len(p.Deploys) - 1; i >= 0; i-- {
		d := p.Deploys[i]
		x := p.x(d.At)
		fmt.Fprintf(b, `<a class="deploy" href="%s"><title>Deploy #%d, %s</title>`+
			`<line x1="%.2f%%" x2="%.2[4]f%%" y1="%d" y2="%d"/>`,
			template.HTMLEscapeString(pathOf("ui/jobs", p.Job, "deploys", d.Number)), d.Number,
			d.At.UTC().Format("2 Jan 15:04 UTC"), x/10, plotTop-3, plotTop+plotHeight)
		if labelled-x >= labelWidth {
			fmt.Fprintf(b, `<text x="%.2f%%" y="%d">#%d</text>`, x/10, plotTop-6, d.Number)
			labelled = x
		}
		b.WriteString(`</a>`)
	}
}
