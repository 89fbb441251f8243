# Draws the first table of performance.md, so that the chart cannot disagree with it:
#
#   gnuplot -c tools/bench/chart.gnuplot docs/reference/performance.md >docs/pictures/throughput.svg
rows = "< grep -m5 -E '^\\| [0-9,]+ \\|' ".ARG1." | tr -d ',|'"

set terminal svg size 760,400 font "sans-serif,13" background "white"
set title "Lock and unlock cycles per second, on three servers"
set xlabel "clients, each with its own lock"
set border 3
set tics nomirror
set xtics scale 0
set grid ytics
set key top left reverse Left
set yrange [0:*]
set style data histograms
set style histogram clustered gap 1
set style fill solid noborder

plot rows using 2:xtic(1) title "lockd" linecolor "#1f6feb", \
     rows using 3 title "lockd, with background releases" linecolor "#8cb8ff", \
     rows using 4 title "lockd, with etcd's client" linecolor "#1a7f37", \
     rows using 5 title "etcd" linecolor "#bf6a02"
