package report

import (
	"fmt"
	"html/template"
	"strings"
)

var page = template.Must(template.New("page").Funcs(template.FuncMap{
	"clock": formatTime, "lasting": formatDuration, "grouped": grouped,
	"span":   func(g gap) string { return formatDuration(g.End - g.Begin) },
	"fault":  func(f Fault) string { return formatDuration(f.End - f.Begin) },
	"x":      func(v float64) string { return fmt.Sprintf("%.1f", v) },
	"add":    func(a, b float64) float64 { return a + b },
	"pieces": pieces,
	"lower":  strings.ToLower,
	"shown":  func(all []violation) []violation { return all[:min(len(all), violationsShown)] },
	"folded": func(all []violation) []violation { return all[min(len(all), violationsShown):] },
	"style":  func() template.CSS { return style },
}).Parse(text))

// style has light and dark themes. Charts keep their size and scroll in narrow windows. No
// information is conveyed by color alone.
const style = `
:root { color-scheme: light dark; --ground: #fff; --ink: #1f2328; --faint: #57606a; --line: #d0d7de; --good: #116329; --bad: #b00020; --maybe: #7a4d00;
  --ok: #3b6fb0; --fail: #8a6d1d; --unknown: #b00020; --fault: #f2c185; --term0: #bcd6f3; --term1: #d8c9f0; --gone: #c9ced4; --gap: #b0002022; }
@media (prefers-color-scheme: dark) { :root { --ground: #14171a; --ink: #e6e8ea; --faint: #a3abb3; --line: #3a4148; --good: #6fd08a; --bad: #ff8a93; --maybe: #f0b860;
  --ok: #7fb0ee; --fail: #d5b45e; --unknown: #ff8a93; --fault: #7a4a10; --term0: #274a70; --term1: #4a3a6b; --gone: #555c64; --gap: #ff8a9333; } }
body { font: 16px/1.5 system-ui, sans-serif; margin: 0 auto; padding: 1rem; max-width: 1240px; color: var(--ink); background: var(--ground); overflow-wrap: break-word; }
h1 { font-size: 1.5rem; line-height: 1.25; } h2 { font-size: 1.15rem; margin: 2rem 0 .4rem; } h3 { font-size: 1rem; margin: 1.2rem 0 .2rem; font-weight: 600; }
.verdict { padding: 0 .4em; border: 2px solid; border-radius: .3em; }
.pass { color: var(--good); } .violated { color: var(--bad); } .undecided { color: var(--maybe); }
.summary { font-size: 1.1rem; max-width: 75ch; } .note { color: var(--faint); margin: .2rem 0; }
.scroll { overflow-x: auto; } .scroll:focus-visible { outline: 2px solid var(--ok); }
table { border-collapse: collapse; font-size: .95rem; } table + table { margin-top: .8rem; } caption { text-align: left; font-weight: 600; padding: .2rem 0; }
th, td { text-align: left; padding: .15rem .8rem .15rem 0; border-bottom: 1px solid var(--line); vertical-align: top; font-weight: 400; }
thead th { font-weight: 600; } .n { text-align: right; font-variant-numeric: tabular-nums; white-space: nowrap; }
a { color: inherit; overflow-wrap: anywhere; } summary { cursor: pointer; margin: .4rem 0; } ul { padding-left: 1.2rem; }
svg { display: block; width: 100%; min-width: 760px; height: auto; }
svg text { font: 12px system-ui, sans-serif; fill: var(--ink); } svg .axis { fill: var(--faint); }
.line { stroke: var(--line); } .won { stroke: var(--faint); stroke-dasharray: 2 3; } .gap { fill: var(--gap); }
.fault { fill: var(--fault); } .term0 { fill: var(--term0); } .term1 { fill: var(--term1); } .down { fill: var(--gone); }
.replica { fill: var(--term0); stroke: var(--ground); }
.vacant { fill: none; stroke: var(--bad); stroke-dasharray: 3 2; } .mark { fill: var(--ink); }
.violation { fill: var(--bad); } h1 { margin-top: .4rem; } .verdict { margin-right: .3em; }
.finding { border-left: 4px solid var(--bad); padding-left: 1rem; } .finding h3::first-letter { text-transform: uppercase; }
.lane { display: grid; grid-template-columns: minmax(0, 1fr) minmax(0, 1fr); gap: 0 1rem; align-items: center; padding: .3rem 0; border-bottom: 1px solid var(--line); }
.finding p { margin: .2rem 0; } .lane small { display: block; margin: 0; } .track { position: relative; height: 26px; }
.track span { position: absolute; box-sizing: border-box; min-width: 3px; height: 100%; font-size: 13px; line-height: 24px; text-align: center; white-space: nowrap; overflow: hidden; }
.track .call { border: 1px solid; } .track .held { background: var(--ok); color: var(--ground); } .track .fault { background: var(--fault); }
@media (max-width: 760px) { .lane { grid-template-columns: minmax(0, 1fr); } }
.bars { fill: var(--ok); } .dots { fill: none; stroke-width: 3; }
.dots.ok { stroke: var(--ok); stroke-linecap: round; } .dots.fail { stroke: var(--fail); stroke-linecap: square; } .dots.unknown { stroke: var(--unknown); stroke-width: 1.3; }
`

const text = `<!doctype html>
<html lang="en"><head><meta charset="utf-8"/><meta name="viewport" content="width=device-width, initial-scale=1"/><title>{{.Title}}: {{.Verdict}}</title>
<style>{{style}}</style></head>
<body><main>
<p class="note">{{.Title}}</p>
<h1><span class="verdict {{.Verdict}}">{{.Verdict}}</span> {{.Headline}}</h1>
<p class="summary">{{.Summary}}</p>
{{with .Note}}<p class="summary">{{template "linked" .}}</p>
{{end}}{{if not .Holds}}<p class="note">The history is the record of all calls. It is linearizable if one correct server, handling one call at a time, could have given every response.</p>
{{end}}{{if .Timed}}<h2>The run</h2>
<div class="scroll" tabindex="0" role="region" aria-label="chart of leaders, nodes and faults over time">
<svg viewBox="-{{x .Left}} -4 {{x (add .Left 1020)}} {{x (add .Bottom 28)}}" role="img" aria-label="Leaders, nodes and faults over {{x .Time.Last}} seconds; the tables below contain the same data">
{{template "time" (.Frame .Bottom)}}{{range .Rows}}{{$y := .Y}}<text x="-8" y="{{add .Y 14}}" text-anchor="end">{{.Name}}</text>
{{range .Spans}}<rect class="{{.Class}}" x="{{x .X}}" y="{{add $y 1}}" width="{{x .W}}" height="17"><title>{{.Title}}</title></rect>{{if .Text}}<text x="{{x .TextX}}" y="{{add $y 14}}">{{.Text}}</text>{{end}}{{if .Mark}}<path class="mark" d="M{{x (add .X .W)}} {{add $y 9}}l-7 -5v10z"/>{{end}}
{{end}}{{end}}</svg></div>
<p class="note">{{if .Terms}}A dashed frame is a period without a leader, and a term is the number of an election. A triangle marks a new leader or a recovered node. {{end}}{{if .Replicas}}Each replica is one bar, which is gray until its first grant. An event lasts until every replica is granted a lock again. {{end}}{{if .Gaps}}Shaded: {{lower .Labels.Gap}}.{{end}}</p>
{{end}}{{with .Violations}}<h2>{{if eq $.Verdict "undecided"}}What is missing{{else}}What went wrong{{end}}</h2>
{{range shown .}}{{template "violation" .}}{{end}}{{with folded .}}<details><summary>Show {{len .}} more</summary>
{{range .}}{{template "violation" .}}{{end}}</details>
{{end}}{{end}}{{if and .Replicas .FaultRows}}<h2>What each event cost</h2>
<div class="scroll" tabindex="0" role="region" aria-label="table of events">
<table><thead><tr><th scope="col">event</th><th scope="col">replicas</th><th scope="col" class="n">from</th><th scope="col" class="n">for</th><th scope="col">cost</th></tr></thead>
<tbody>{{range .FaultRows}}<tr><td>{{.Name}}</td><td>{{.Target}}</td><td class="n">{{clock .Begin}}</td><td class="n">{{fault .Fault}}</td><td>{{.Impact}}</td></tr>
{{end}}</tbody></table></div>
{{end}}{{with .Checked}}<h2>What was checked</h2>
<ul>{{range .}}<li>{{.}}</li>{{end}}</ul>
{{end}}{{with .NotChecked}}<h2>What was not checked</h2>
<ul>{{range .}}<li>{{.}}</li>{{end}}</ul>
{{end}}{{if .Measured}}<h2>Availability</h2>
{{if or .FaultRows .TermRows}}<details><summary>Show faults and leaders as tables</summary>
<div class="scroll" tabindex="0" role="region" aria-label="tables of faults and leaders">
<table><caption>Faults</caption><thead><tr><th scope="col">fault</th><th scope="col">node</th><th scope="col" class="n">from</th><th scope="col" class="n">for</th><th scope="col" class="n">first response after it</th></tr></thead>
<tbody>{{range .FaultRows}}<tr><td>{{.Name}}</td><td>{{.Target}}</td><td class="n">{{clock .Begin}}</td><td class="n">{{fault .Fault}}</td><td class="n">{{.Answered}}</td></tr>
{{end}}</tbody></table>
<table><caption>Leaders</caption><thead><tr><th scope="col" class="n">term</th><th scope="col">node</th><th scope="col" class="n">from</th><th scope="col" class="n">to</th><th scope="col" class="n">election time</th></tr></thead>
<tbody>{{range .TermRows}}<tr><td class="n">{{.Number}}</td><td>{{.Node}}</td><td class="n">{{clock .Begin}}</td><td class="n">{{clock .End}}</td><td class="n">{{.NoLeader}}</td></tr>
{{end}}</tbody></table></div></details>
{{end}}{{if .Gaps}}<table><caption>{{.Labels.Gap}}</caption><thead><tr><th scope="col" class="n">from</th><th scope="col" class="n">for</th><th scope="col">concurrent events</th></tr></thead>
<tbody>{{range .Gaps}}<tr><td class="n">{{clock .Begin}}</td><td class="n">{{span .}}</td><td>{{range $i, $why := .Reasons}}{{if $i}}; {{end}}{{$why}}{{else}}{{if $.Processes}}<strong>unexplained</strong>{{else}}none recorded{{end}}{{end}}</td></tr>
{{end}}</tbody></table>{{else}}<p>{{.Labels.NoGap}}</p>{{end}}
<h2>{{.Labels.Rate}}</h2>
<p class="note">{{.Rate.Summary}}</p>
<div class="scroll" tabindex="0" role="region" aria-label="chart of responses per second over time">
<svg viewBox="-{{x .Left}} -10 {{x (add .Left 1020)}} 198" role="img" aria-label="{{.Labels.Rate}}: {{.Rate.Summary}}">
{{template "time" (.Frame 160.0)}}{{range .Rate.Ticks}}{{template "height" .}}{{end}}<path class="bars" d="{{.Rate.Bars}}"/>
</svg></div>
<h2>{{.Labels.Took}}</h2>
<p class="note">{{.Latency.Summary}}. The axis is logarithmic. {{.Labels.Dots}}</p>
<div class="scroll" tabindex="0" role="region" aria-label="chart of durations">
<svg viewBox="-{{x .Left}} -10 {{x (add .Left 1020)}} 198" role="img" aria-label="{{.Labels.Took}}: {{.Latency.Summary}}">
{{template "time" (.Frame 160.0)}}{{range .Latency.Ticks}}{{template "height" .}}{{end}}{{range .Latency.Dots}}<path class="dots {{.Kind}}" d="{{.Path}}"/>
{{end}}</svg></div>
<details><summary>Show both charts as a table</summary>
<div class="scroll" tabindex="0" role="region" aria-label="table of responses over time">
<table><caption>Responses</caption><thead><tr><th scope="col">seconds</th><th scope="col" class="n">responses</th><th scope="col" class="n">per second</th><th scope="col" class="n">no response</th><th scope="col" class="n">median</th><th scope="col" class="n">maximum</th></tr></thead>
<tbody>{{range .Intervals}}<tr><td>{{.From}} to {{.To}}</td><td class="n">{{grouped .Answers}}</td><td class="n">{{x .PerSecond}}</td><td class="n">{{.Unknown}}</td><td class="n">{{.Median}}</td><td class="n">{{.Slowest}}</td></tr>
{{end}}</tbody></table></div></details>
{{end}}{{if .Kinds}}<h2>Operations and outcomes</h2>
<div class="scroll" tabindex="0" role="region" aria-label="table of outcomes">
<table><thead><tr><th scope="col">operation</th><th scope="col">outcome</th><th scope="col" class="n">count</th><th scope="col" class="n">share</th><th scope="col">meaning</th></tr></thead>
<tbody>{{range .Kinds}}{{$k := .}}{{range $i, $a := .Answers}}<tr>{{if not $i}}<th scope="rowgroup" rowspan="{{len $k.Answers}}">{{$k.Kind}}</th>{{end}}<td>{{.Answer}}</td><td class="n">{{grouped .Count}}</td><td class="n">{{x .Share}} %</td><td>{{.Meaning}}</td></tr>
{{end}}{{end}}</tbody></table></div>
{{end}}{{if .Figures}}<h2>What was tested</h2>
<table><tbody>{{range .Figures}}<tr><th scope="row">{{.What}}</th><td class="n">{{grouped .Count}}</td></tr>
{{end}}</tbody></table>
{{end}}{{with .Facts}}<ul>{{range .}}<li>{{template "linked" .}}</li>{{end}}</ul>
{{end}}<h2>Glossary</h2>
<ul><li>A <b>grant</b> is a successful acquire. Its <b>token</b> is a number that must rise from holder to holder, so that a resource can reject a former holder (<b>fencing</b>).</li>
<li>A client holds its locks in a <b>session</b>, which it opens, renews and closes. The session expires if the client is silent for its time to live (<b>TTL</b>). Until then, its <b>lease</b> is valid.</li>
<li>To <b>inspect</b> a lock is to ask who holds it. To <b>store</b> is to save a value in it.</li>
<li>The <b>leader</b> is the node that puts all calls in order, in a <b>log</b>. The other nodes are <b>followers</b>, and a <b>quorum</b> is a majority of the nodes.</li>
<li>The <b>seed</b> determines the test's random choices.</li>
{{range $term, $meaning := .Glossary}}<li><b>{{$term}}</b>: {{$meaning}}.</li>
{{end}}</ul>
{{with .NotTried}}<h2>What was not tried</h2>
<ul>{{range .}}<li>{{.}}</li>{{end}}</ul>
{{end}}</main></body></html>
{{define "linked"}}{{range pieces .}}{{.Text}}{{with .URL}}<a href="{{.}}">{{.}}</a>{{end}}{{end}}{{end -}}
{{define "violation"}}<section class="finding"><h3>{{.Title}}</h3>{{with .Text}}<p>{{.}}</p>{{end}}
{{with .Lanes}}{{range .}}<div class="lane"><span>{{.Text}}<small class="note">{{.Note}}</small></span>
<div class="track">{{range .Bars}}<span class="{{.Class}}" style="left: {{x .X}}%; width: {{x .W}}%">{{.Text}}</span>{{end}}</div></div>
{{end}}<p class="note"><small>Time runs to the right, not to scale. An outlined bar lasts from a call to its response. A client holds a lock until it releases it, or its session can expire.</small></p>
{{end}}</section>
{{end}}{{define "time"}}{{range .Gaps}}<rect class="gap" x="{{x .X}}" y="-4" width="{{x .W}}" height="{{x (add $.Height 4)}}"><title>{{.Title}}</title></rect>
{{end}}{{range .Ticks}}<line class="line" x1="{{x .At}}" x2="{{x .At}}" y1="0" y2="{{x $.Height}}"/><text class="axis" x="{{x .At}}" y="{{x (add $.Height 16)}}" text-anchor="middle">{{.Text}}</text>
{{end}}{{range .Won}}<line class="won" x1="{{x .}}" x2="{{x .}}" y1="0" y2="{{x $.Height}}"/>
{{end}}{{end}}{{define "height"}}<line class="line" x1="0" x2="1000" y1="{{x .At}}" y2="{{x .At}}"/><text class="axis" x="-8" y="{{x (add .At 4)}}" text-anchor="end">{{.Text}}</text>
{{end}}`
