package scaffold

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/verify/registry"
)

type port struct {
	Name, Protocol string
	Number         int // in the container
}

type volume struct{ Name, Path string }

// httpPorts are the usual ports of web servers.
var httpPorts = []int{80, 3000, 5000, 8000, 8080}

func (d *draft) describeImage(ctx context.Context, o Options) {
	base := path.Base(o.Source)
	d.nameAfter(base[:strings.IndexAny(base, ":@")])
	d.Image = o.Source
	image, err := registry.Inspect(ctx, d.Image, o.DockerConfig)
	if err != nil {
		d.Kind = cmp.Or(d.Kind, "service")
		d.warnf("add the image's ports and volumes yourself: %v", err)
		return
	}
	if !image.HasCommand && d.Command == "" {
		d.warnf("the image has neither an ENTRYPOINT nor a CMD: set a command in %s before you deploy it", d.File)
	}
	d.addPorts(image.Ports)
	if len(d.Ports) > 0 {
		d.Kind = cmp.Or(d.Kind, "service")
	}
	d.Kind = cmp.Or(d.Kind, "batch")
	for i, dir := range image.Volumes {
		name := "data"
		if i > 0 {
			name += strconv.Itoa(i + 1)
		}
		d.Volumes = append(d.Volumes, volume{name, dir})
	}
}

// addPorts adds sorted ports such as 80/tcp. The health check uses a web server's port, or else the lowest TCP port.
func (d *draft) addPorts(exposed []string) {
	protocols := map[int][]string{}
	for _, text := range exposed {
		digits, protocol, _ := strings.Cut(text, "/")
		number, err := strconv.Atoi(digits)
		if protocol = cmp.Or(protocol, "tcp"); err != nil || protocol != "tcp" && protocol != "udp" {
			d.warnf("left out the image's port %q: only single TCP and UDP ports can be mapped", text)
			continue
		}
		protocols[number] = append(protocols[number], protocol)
	}
	for _, number := range slices.Sorted(maps.Keys(protocols)) {
		p := port{fmt.Sprint("port", number), strings.Join(slices.Compact(protocols[number]), "+"), number}
		if p.Protocol != "udp" {
			if d.HealthPort != "http" && slices.Contains(httpPorts, number) {
				p.Name, d.HealthPort = "http", "http"
			}
			d.HealthPort = cmp.Or(d.HealthPort, p.Name)
		}
		d.Ports = append(d.Ports, p)
	}
}
