package placement

import (
	"flag"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

var histories = flag.Uint64("histories", 1, "number of seeds for each simulation")

// A world feeds noisy samples to the real estimators, and carries out the decisions.
type world struct {
	rng    *rand.Rand
	hosts  []host
	leader int
	// Load follows leadership: it adds these to the leader's scheduling delay and writes.
	loadDelay, loadWrite time.Duration
	rate                 float64

	now   time.Duration
	judge Judge
	last  Move
	moves []time.Duration
}

type host struct {
	x, y   float64 // in milliseconds of round trip
	write  time.Duration
	loss   float64 // of packets
	delays Delays
	trips  [5]RoundTrips
}

func newWorld(seed uint64, voters int) *world {
	return &world{rng: rand.New(rand.NewPCG(seed, 0)), hosts: make([]host, voters)}
}

func (w *world) about(mean time.Duration) time.Duration {
	return time.Duration(w.rng.ExpFloat64() * float64(mean))
}

// noise is usually small, and now and then a pause.
func (w *world) noise() time.Duration {
	if w.rng.IntN(200) == 0 {
		return w.about(150 * ms)
	}
	return w.about(2 * ms)
}

func (w *world) delay(i int) time.Duration {
	if i == w.leader {
		return w.noise() + w.loadDelay/2 + w.about(w.loadDelay/2)
	}
	return w.noise()
}

func (w *world) distance(i, k int) time.Duration {
	return time.Duration(math.Hypot(w.hosts[i].x-w.hosts[k].x, w.hosts[i].y-w.hosts[k].y) * float64(ms))
}

// probe has the schedule of package probe in an active cluster.
func (w *world) probe(i, k int) Link {
	a, b := &w.hosts[i], &w.hosts[k]
	count := 1 - int(w.now/beat%2)
	if a.trips[k].Suspect() {
		count = 4
	}
	for range count {
		took := w.distance(i, k) + w.delay(i) + w.delay(k)
		if w.rng.Float64() > math.Pow((1-a.loss)*(1-b.loss), 2) {
			took += 200 * ms
		}
		a.trips[k].Add(w.now, took, max(a.delays.Peak(), b.delays.Peak()))
	}
	return a.trips[k].Link()
}

func name(i int) string { return "abcde"[i : i+1] }

func (w *world) view() *View {
	v := &View{Leader: name(w.leader), Reports: make(Reports), Rate: w.rate}
	for i := range w.hosts {
		h := &w.hosts[i]
		h.delays.Add(w.delay(i))
		r := LatencyReport{Write: h.write + w.delay(i), Delay: h.delays.Delay(), PeakDelay: h.delays.Peak()}
		if i == w.leader {
			r.Write += w.loadWrite
		}
		r.Links = make(map[string]Link)
		for k := range w.hosts {
			if k != i {
				r.Links[name(k)] = w.probe(i, k)
			}
		}
		v.Reports[name(i)] = r
		v.Voters = append(v.Voters, Voter{ID: name(i), Alive: true, CaughtUp: true})
	}
	return v
}

func (w *world) run(d time.Duration) {
	for end := w.now + d; w.now < end; w.now += beat {
		w.last = w.last.After(beat)
		if to, why := w.judge.Decide(w.now, w.view(), w.last); to != "" {
			w.last = w.last.Next(why, name(w.leader))
			w.leader, w.judge = int(to[0]-'a'), Judge{}
			w.moves = append(w.moves, w.now)
		}
	}
}

// commitTime is the truth, without noise or load.
func (w *world) commitTime(leader int) time.Duration {
	var stored []time.Duration
	for k := range w.hosts {
		stored = append(stored, w.distance(leader, k)+w.hosts[k].write)
	}
	slices.Sort(stored)
	return max(w.hosts[leader].write, stored[len(stored)/2])
}

// From any start, leadership settles on a voter that is not much worse than the best.
func TestSimulationConverges(t *testing.T) {
	for seed := range 4 * *histories {
		w := newWorld(seed, 3+2*int(seed%2))
		w.loadDelay = time.Duration(w.rng.IntN(10)) * ms
		for i := range w.hosts {
			spread := math.Pow(200, w.rng.Float64())
			w.hosts[i] = host{x: spread * w.rng.NormFloat64(), y: spread * w.rng.NormFloat64()}
			w.hosts[i].write = w.about(w.about(10 * ms))
		}
		w.run(time.Minute)
		for i := range w.hosts {
			if own, other := w.commitTime(w.leader), w.commitTime(i); own > gainFactor*other+40*ms {
				t.Errorf("seed %d: commits take %v, and would take %v under %s", seed, own, other, name(i))
			}
		}
		w.run(4 * time.Minute)
		if len(w.moves) > 2 {
			t.Errorf("seed %d: transfers at %v", seed, w.moves)
		}
	}
}

func TestSimulationOfEquals(t *testing.T) {
	for seed := range *histories {
		w := newWorld(seed, 3)
		for range 15 {
			w.loadDelay, w.rate = 0, 0
			w.run(time.Minute)
			w.loadDelay, w.rate = time.Duration(w.rng.IntN(100))*ms, 10*busyRate
			w.run(time.Minute)
		}
		if len(w.moves) > 1 {
			t.Errorf("seed %d: transfers at %v", seed, w.moves)
		}
	}
}

func TestSimulationOfLoss(t *testing.T) {
	var took []time.Duration
	for seed := range 10 * *histories {
		w := newWorld(seed, 3)
		w.run(lossWindow)
		w.hosts[0].loss = 0.05
		w.run(time.Minute)
		if len(w.moves) != 1 {
			t.Fatalf("seed %d: transfers at %v", seed, w.moves)
		}
		took = append(took, w.moves[0]-lossWindow)
	}
	slices.Sort(took)
	most := took[len(took)*9/10]
	t.Logf("moved after %v (median), %v (90 %%), %v (all)", took[len(took)/2], most, took[len(took)-1])
	if most > 25*time.Second {
		t.Error("that is too late")
	}
}

// If load makes every leader look bad in a way that no estimator sees through, each transfer is
// undone, and they become rare.
func TestSimulationOfFutileTransfers(t *testing.T) {
	for _, write := range []time.Duration{50 * ms, time.Second} {
		w := newWorld(1, 3)
		w.loadWrite = write
		w.run(backoffMax + 30*time.Minute)
		w.moves = nil
		w.run(backoffMax)
		if len(w.moves) != 2 {
			t.Errorf("writes of %v: transfers at %v", write, w.moves)
		}
	}
}
