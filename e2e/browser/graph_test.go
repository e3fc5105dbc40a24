package browser

import (
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/chromium"
)

const fifteenTasks = `
job: JOB
kind: workflow
defaults: {resources: {cpus: 0.05, memory: 16MiB}}
tasks:
  check-source: {command: "true"}
  orders: {needs: [check-source], command: "true"}
  customers: {needs: [check-source], command: "true"}
  products: {needs: [check-source], command: "true"}
  join: {needs: [orders, customers, products], command: "true"}
  transform: {needs: [join], each: [emea, apac], command: "test $PARAM_ITEM = emea"}
  profile: {needs: [join], command: "true"}
  validate: {needs: [transform], command: "true"}
  load: {needs: [validate, profile], command: "true"}
  export-csv: {needs: [load], command: "true"}
  refresh-views: {needs: [load], command: "true"}
  publish: {needs: [export-csv, refresh-views], command: "true"}
  notify: {needs: [publish], command: "true"}
  alert: {needs: [publish], when: failed, command: "true"}
  cleanup: {needs: [notify], when: ended, command: "true"}
`

// awaitGraph waits for a condition in JavaScript on the bounds of the visible graph and of its viewport.
func awaitGraph(b *chromium.Tab, condition string) {
	b.Helper()
	b.Do(condition, chromedp.Evaluate[chromedp.Void](`(function check() {
		const graph = [...document.querySelectorAll('.graph')].find((svg) => svg.clientWidth).getBoundingClientRect();
		const viewport = document.querySelector('.viewport').getBoundingClientRect();
		if (!document.body.toggleAttribute('data-met', `+condition+`)) setTimeout(check, 20);
	})()`), chromedp.WaitReady("body[data-met]"))
}

func TestUI_FitsAndZoomsTheGraph(t *testing.T) {
	const fits = "graph.left >= 0 && graph.right <= viewport.right && viewport.right <= innerWidth && graph.height " +
		"<= innerHeight"
	const zoomed = "graph.width > viewport.width"
	w := e2e.Begin(t)
	w.Must("deploy", w.JobFile("etl", fifteenTasks))
	b := chromium.NewTab(t, w.URL)
	b.Open("/ui/jobs/" + w.JobName("etl"))
	require.Equal(t, 15, b.Count(".horizontal .node"))
	require.Equal(t, 18, b.Count(".horizontal .edge polygon"), "arrowheads")
	awaitGraph(b, fits)
	b.Click("+")
	awaitGraph(b, zoomed+" && graph.left < 0")
	w.Must("deploy", w.JobFile("etl", fifteenTasks+"  archive: {needs: [load], command: 'true'}\n"))
	b.Do("await the update", chromedp.WaitReady(`.horizontal [aria-label="archive"]`))
	awaitGraph(b, zoomed+" && graph.left < 0")
	for range 5 {
		b.Do("pan", chromedp.KeyEvent(kb.ArrowLeft))
	}
	awaitGraph(b, zoomed+" && graph.left > 0")
	b.Do("fit", chromedp.KeyEvent("0"))
	awaitGraph(b, fits)
	b.Do("turn the wheel", chromedp.Evaluate[chromedp.Void](
		`document.querySelector('.viewport').dispatchEvent(new WheelEvent('wheel', {deltaY: -100, ctrlKey: true}))`))
	awaitGraph(b, zoomed)
	b.Click("Fit")

	b.Do("use a phone", chromedp.EmulateViewport(390, 800, chromedp.EmulateTouch))
	awaitGraph(b, fits+" && graph.height > graph.width")
	_, err := chromedp.Run(b.Ctx, chromedp.CaptureScreenshot()) // touches hit what was last painted
	require.NoError(t, err)
	touch := func(kind input.DispatchTouchEventType, xs ...float64) {
		points := []*input.TouchPoint{}
		for _, x := range xs {
			points = append(points, &input.TouchPoint{X: x, Y: 600})
		}
		_, err := chromedp.Call(b.Ctx, input.DispatchTouchEvent,
			input.DispatchTouchEventParams{Type: kind, TouchPoints: points})
		require.NoError(t, err)
	}
	touch("touchStart", 170, 220)
	touch("touchMove", 100, 290)
	touch("touchEnd")
	awaitGraph(b, zoomed)
}
