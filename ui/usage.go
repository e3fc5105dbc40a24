package ui

import (
	"fmt"
	"html/template"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// usages has the usage of tasks, by ID.
type usages map[string]*api.Usage

// loadUsage returns the usage of matching tasks, or nil if it is unknown. Pages are then shown without it.
func (v *visit) loadUsage(f client.UsageFilter) usages {
	f.Limit = 1000
	report, err := optional(v, v.Usage, f)
	if err != nil {
		return nil
	}
	all := usages{}
	for i := range report.Items {
		all[report.Items[i].Task] = &report.Items[i]
	}
	return all
}

// Use returns the usage of a task, or nil if it was not measured.
func (u usages) Use(task string) *api.Usage { return u[task] }

// Measured reports whether there is anything to show.
func (u usages) Measured() bool { return len(u) > 0 }

// cpusUsed and memoryUsed show the current usage, with a bar relative to the requested amount.
func cpusUsed(u *api.Usage) template.HTML {
	if u == nil {
		return ""
	}
	return usageBar(fmt.Sprintf("%.2f", u.Now.CPUs), u.Now.CPUs, u.Asked.CPUs,
		fmt.Sprintf("%.2f of %s CPUs %s, at most %.2f in the last hour",
			u.Now.CPUs, formatCPUs(u.Asked.CPUs), measuredAt(u), u.Peak.CPUs))
}

func memoryUsed(u *api.Usage) template.HTML {
	if u == nil {
		return ""
	}
	return usageBar(formatBytes(u.Now.Memory), float64(u.Now.Memory), float64(u.Asked.Memory),
		fmt.Sprintf("%s of %s %s, at most %s in the last hour", formatBytes(u.Now.Memory), formatBytes(u.Asked.Memory),
			measuredAt(u), formatBytes(u.Peak.Memory)))
}

func measuredAt(u *api.Usage) string {
	if u.At == nil {
		return "now"
	}
	return u.At.UTC().Format("at 15:04 UTC")
}

func usageBar(text string, used, requested float64, title string) template.HTML {
	const width = 40
	share := 0.0
	if requested > 0 {
		share = min(used/requested, 1)
	}
	tone := "good"
	if share >= .9 {
		tone = "warn"
	}
	return template.HTML(
		fmt.Sprintf(`<span class="use" title="%s">%s <svg class="bar" width="%d" height="6" aria-hidden="true"><rect class="all" width="%d" height="6"/><rect class="%s" width="%.1f" height="6"/></svg></span>`,
			template.HTMLEscapeString(title), text, width, width, tone, share*width))
}

func formatCPUs(n float64) string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%.2f", n), "0"), ".")
}

// formatBytes formats a number of bytes with about three digits.
func formatBytes(b api.Bytes) string {
	for _, unit := range []struct {
		size api.Bytes
		name string
	}{{api.GiB, "GiB"}, {api.MiB, "MiB"}, {api.KiB, "KiB"}} {
		if n := float64(b) / float64(unit.size); n >= 100 {
			return fmt.Sprintf("%.0f %s", n, unit.name)
		} else if n >= 1 {
			return strings.TrimSuffix(fmt.Sprintf("%.1f", n), ".0") + " " + unit.name
		}
	}
	return fmt.Sprintf("%d B", int64(b))
}

// resourceHour is the usage of one resource in the last hour.
type resourceHour struct {
	Name, Now, Peak, Asked string
	Chart                  template.HTML
}

// hourlyUsage returns the usage of each measured resource.
func hourlyUsage(u *api.Usage) []resourceHour {
	if u == nil {
		return nil
	}
	all := []resourceHour{
		{"CPUs", fmt.Sprintf("%.2f", u.Now.CPUs), fmt.Sprintf("%.2f", u.Peak.CPUs), formatCPUs(u.Asked.CPUs),
			hourChart(u, u.Asked.CPUs, func(p api.Used) float64 { return p.CPUs })},
		{"Memory", formatBytes(u.Now.Memory), formatBytes(u.Peak.Memory), formatBytes(u.Asked.Memory),
			hourChart(u, float64(u.Asked.Memory), func(p api.Used) float64 { return float64(p.Memory) })},
	}
	if u.Now.Disk != nil && u.Peak.Disk != nil {
		all = append(all,
			resourceHour{"Disk", formatBytes(*u.Now.Disk), formatBytes(*u.Peak.Disk), formatBytes(u.Asked.Disk),
				hourChart(u, float64(u.Asked.Disk), func(p api.Used) float64 {
					if p.Disk == nil {
						return 0
					}
					return float64(*p.Disk)
				})})
	}
	return all
}

// hourChart draws the usage in the last hour, with a line at the requested amount.
func hourChart(u *api.Usage, requested float64, amount func(api.Used) float64) template.HTML {
	const width, height, bar = 240, 40, 8
	top := requested
	for _, p := range u.Points {
		top = max(top, amount(p.Used))
	}
	if top <= 0 || len(u.Points) == 0 {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, `<svg class="hour" width="%d" height="%d" role="img" aria-label="The last hour">`, width, height)
	newest := u.Points[len(u.Points)-1].At
	for _, p := range u.Points {
		x := width - bar*(1+int(newest.Sub(p.At)/(2*time.Minute)))
		h := max(1, amount(p.Used)/top*height)
		fmt.Fprintf(&b, `<rect x="%d" y="%.1f" width="%d" height="%.1f"/>`, x, height-h, bar-1, h)
	}
	if requested > 0 {
		y := height - requested/top*height
		fmt.Fprintf(&b, `<line x1="0" x2="%d" y1="%.1f" y2="%.1f"/>`, width, max(y, .5), max(y, .5))
	}
	b.WriteString("</svg>")
	return template.HTML(b.String())
}
