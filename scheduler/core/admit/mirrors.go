package admit

import (
	"bytes"
	"encoding/json"

	"github.com/perigee-sched/perigee/api"
)

// Mirrors returns the copies that agents pull in place of a deploy's images, by process. image is a Lookup.Image.
func Mirrors(image []byte) map[string]string {
	if !bytes.Contains(image, []byte(`"mirror":`)) {
		return nil
	}
	var config struct { // the part of api.ImageConfig that is worth decoding
		Mirror    string
		Processes map[string]struct{ Mirror string }
	}
	if json.Unmarshal(image, &config) != nil {
		return nil
	}
	copies := map[string]string{}
	if config.Mirror != "" {
		copies[api.MainProcess] = config.Mirror
	}
	for name, process := range config.Processes {
		if process.Mirror != "" {
			copies[name] = process.Mirror
		}
	}
	return copies
}

// Units returns the unit of the job itself, followed by those of a workflow's tasks. Each has its own lookups.
func (j *Job) Units() []*Unit {
	if j.Spec().Kind == api.KindService {
		return j.units[:1]
	}
	return j.units
}
