package discovery

import (
	"cmp"
	"encoding/json"
	"maps"
	"net"
	"slices"
	"strconv"

	"github.com/perigee-sched/perigee/api"
)

// metaPrefix is the prefix of labels that Prometheus uses only for relabeling.
const metaPrefix = "__meta_perigee_"

// Prometheus returns services as targets for file_sd_configs and http_sd_configs. Each running instance
// is a target, even if it is not ready, since its metrics may show why. port selects a port for all
// services; by default, the metrics port of each instance's version is used. Instances without that port are omitted.
func Prometheus(services []*Service, port string) ([]byte, error) {
	out, first := []byte{'['}, true
	for _, s := range services {
		scrapes := map[*Settings]scrape{}
		for i := range s.Instances {
			settings := s.Instances[i].Settings
			target, isKnown := scrapes[settings]
			if !isKnown {
				target = scrapeOf(s.Job, *cmp.Or(settings, &Settings{Labels: s.Labels, Metrics: s.Metrics}), port)
				scrapes[settings] = target
			}
			number, ok := s.Instances[i].Ports[target.port]
			if !ok {
				continue
			}
			if !first {
				out = append(out, ',')
			}
			first = false
			out = append(out, "\n{\"targets\":["...)
			out = appendJSONString(out, address(s.Instances[i].Host, number))
			out = append(out, "],\"labels\":"...)
			out = append(out, target.labels[:len(target.labels)-1]...)
			out = append(s.Instances[i].appendLabels(out), "}}"...)
		}
	}
	return append(out, "]\n"...), nil
}

// scrape is how Prometheus scrapes the instances of one version.
type scrape struct {
	port   string // "" if it does not
	labels []byte // a JSON object
}

func scrapeOf(job string, s Settings, port string) scrape {
	metrics := metricsOf(s, port)
	if metrics.Port == "" {
		return scrape{}
	}
	labels, _ := json.Marshal(versionLabels(job, s, metrics)) // never fails
	return scrape{metrics.Port, labels}
}

// appendLabels appends the labels that differ between instances of a service.
func (i *Instance) appendLabels(dst []byte) []byte {
	for _, l := range [...]struct{ name, value string }{
		{"instance", strconv.Itoa(i.Instance)}, {"deploy", strconv.FormatUint(uint64(i.Deploy), 10)},
		{"task", i.Task}, {"host", i.Host}, {"ready", strconv.FormatBool(i.Serves())},
	} {
		dst = append(dst, `,"`+metaPrefix+l.name+`":`...)
		dst = appendJSONString(dst, l.value)
	}
	return dst
}

func appendJSONString(dst []byte, text string) []byte {
	quoted, _ := json.Marshal(text) // never fails
	return append(dst, quoted...)
}

// metricsOf returns the port and path of a service's metrics. If port is set, it is used with the
// default path, unless the service specifies a path for that port.
func metricsOf(s Settings, port string) api.Metrics {
	if s.Metrics != nil && (port == "" || port == s.Metrics.Port) {
		return *s.Metrics
	}
	return api.Metrics{Port: port}
}

func versionLabels(job string, s Settings, metrics api.Metrics) map[string]string {
	team, stage, name := api.JobKey(job).Split()
	labels := map[string]string{
		metaPrefix + "job":   job,
		metaPrefix + "team":  team,
		metaPrefix + "stage": stage,
		metaPrefix + "name":  name,
		metaPrefix + "port":  metrics.Port,
	}
	// If two labels map to the same name, the first wins.
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(s.Labels))) {
		labels[metaPrefix+"label_"+api.LabelName(name)] = s.Labels[name]
	}
	if metrics.Port == "https" {
		labels["__scheme__"] = "https"
	}
	path, parameters, _ := metrics.Target()
	if path != "" {
		labels["__metrics_path__"] = path
	}
	for name, value := range parameters {
		labels["__param_"+name] = value
	}
	return labels
}

func address(host string, port uint32) string {
	return net.JoinHostPort(host, strconv.FormatUint(uint64(port), 10))
}
