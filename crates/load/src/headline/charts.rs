//! The two charts, as SVG. Each has its own white background, so that it is legible on a dark page too.

use std::collections::BTreeSet;
use std::ops::Range;

use plotters::coord::Shift;
use plotters::prelude::*;
use plotters::style::text_anchor::{HPos, Pos, VPos};

use crate::columns::Column;
use crate::report::{Measurement, Report, Timeline};
use crate::{Result, compare, day};

type Area<'a> = DrawingArea<SVGBackend<'a>, Shift>;

/// Sizes are in pixels.
const WIDTH: u32 = 840;
const PANEL_HEIGHT: u32 = 240;
const TITLE_HEIGHT: u32 = 40;
const NAME_WIDTH: u32 = 115;

const TITLE_FONT: (&str, u32) = ("sans-serif", 22);
const CAPTION_FONT: (&str, u32) = ("sans-serif", 18);
const LABEL_FONT: (&str, u32) = ("sans-serif", 16);

const OURS: RGBColor = RGBColor(0, 114, 178);
const PEERS: RGBColor = RGBColor(165, 172, 180);
const KILL: RGBColor = RGBColor(213, 94, 0);
const GRID: RGBColor = RGBColor(225, 228, 232);

/// An axis is this much longer than its highest value, to leave room for a label.
const HEADROOM: f64 = 1.25;

/// The bars of one load.
struct Bars<'a> {
    caption: &'static str,
    servers: Vec<&'a Measurement>,
}

/// Latency through a kill, with a panel for each site. `None` if no report has a timeline.
pub fn kill(reports: &[&Report]) -> Result<Option<String>> {
    let timelines: Vec<&Timeline> = reports.iter().flat_map(|report| &report.timelines).collect();
    let longest_us = timelines.iter().map(|timeline| timeline.longest_us()).max().unwrap_or(0);
    let top_ms = thousandths(longest_us) * HEADROOM;

    let times = timelines.iter().flat_map(|timeline| &timeline.samples).map(|sample| thousandths(sample.sent_ms));
    let seconds = times.clone().fold(0.0, f64::min)..times.fold(0.0, f64::max);

    let title = "Latency of each message while one of three nodes is killed";
    draw_panels(title, &timelines, 1, |area, timeline| draw_timeline(area, timeline, seconds.clone(), top_ms))
}

/// CPU time beside the peers, with a panel for each load. `None` if no report has such a load.
pub fn cpu(reports: &[&Report]) -> Result<Option<String>> {
    let bars = |caption, what: &str| {
        let all = reports.iter().flat_map(|report| &report.measurements);
        Bars { caption, servers: all.filter(|measurement| measurement.what == what).collect() }
    };
    let mut loads = vec![
        bars("A working day: % of a core", day::CPU_ROW),
        bars("Rooms of 5, at 20 a second: µs a message", &compare::lone_row(20)),
        bars("Rooms of 5, at full speed: µs a message", compare::SMALL_ROW),
        bars("A room of 100, at full speed: µs a delivery", compare::BUSY_ROW),
    ];
    loads.retain(|load| !load.servers.is_empty());

    draw_panels("CPU time of all nodes together (less is better)", &loads, 2, draw_bars)
}

fn draw_panels<T>(title: &str, panels: &[T], columns: usize, draw: impl Fn(&Area, &T) -> Result<()>) -> Result<Option<String>> {
    if panels.is_empty() {
        return Ok(None);
    }

    let rows = panels.len().div_ceil(columns);
    let mut svg = String::new();
    {
        let root = SVGBackend::with_string(&mut svg, (WIDTH, TITLE_HEIGHT + PANEL_HEIGHT * rows as u32)).into_drawing_area();
        root.fill(&WHITE)?;

        let body = root.margin(8, 0, 0, 0).titled(title, TITLE_FONT)?;
        for (area, panel) in body.split_evenly((rows, columns)).iter().zip(panels) {
            draw(area, panel)?;
        }
        root.present()?;
    }
    Ok(Some(svg))
}

fn draw_timeline(area: &Area, timeline: &Timeline, seconds: Range<f64>, top_ms: f64) -> Result<()> {
    let site = match timeline.accounts {
        0 => "An empty cluster".to_owned(),
        accounts => format!("{accounts} accounts"),
    };

    let mut chart = ChartBuilder::on(area)
        .caption(format!("{site}: at most {:.0} ms", thousandths(timeline.longest_us())), CAPTION_FONT)
        .margin(12)
        .x_label_area_size(40)
        .y_label_area_size(55)
        .build_cartesian_2d(seconds, 0.0..top_ms)?;
    chart
        .configure_mesh()
        .max_light_lines(0)
        .bold_line_style(GRID)
        .label_style(LABEL_FONT)
        .x_desc("Time of sending, in seconds after the kill")
        .y_desc("Latency, ms")
        .y_labels(6)
        .y_label_formatter(&|ms| format!("{ms:.0}"))
        .draw()?;

    let plot = chart.plotting_area();
    plot.draw(&PathElement::new([(0.0, 0.0), (0.0, top_ms)], KILL.stroke_width(2)))?;
    plot.draw(&(EmptyElement::at((0.0, top_ms)) + Text::new("kill -9", (6, 2), TextStyle::from(LABEL_FONT).color(&KILL))))?;

    // Most messages share their pixel with another, and would only enlarge the file.
    let mut pixels = BTreeSet::new();
    for sample in &timeline.samples {
        let point = (thousandths(sample.sent_ms), thousandths(sample.latency_us));
        if pixels.insert(plot.map_coordinate(&point)) {
            plot.draw(&Circle::new(point, 2, OURS.filled()))?;
        }
    }
    Ok(())
}

fn draw_bars(area: &Area, bars: &Bars) -> Result<()> {
    let highest = bars.servers.iter().map(|server| server.median()).fold(0.0, f64::max);
    let chart = ChartBuilder::on(area)
        .caption(bars.caption, CAPTION_FONT)
        .margin(12)
        .y_label_area_size(NAME_WIDTH)
        .build_cartesian_2d(0.0..highest * HEADROOM, -(bars.servers.len() as f64)..0.0)?;
    let plot = chart.plotting_area();
    let label = |text: String, offset, anchor| {
        Text::new(text, (offset, 0), TextStyle::from(LABEL_FONT).pos(Pos::new(anchor, VPos::Center)))
    };

    for (row, server) in bars.servers.iter().enumerate() {
        let value = server.median();
        let middle = -(row as f64) - 0.5;
        let colour = if server.subject.starts_with(&Column::Conclave.to_string()) { OURS } else { PEERS };
        let decimals = usize::from(value < 100.0);

        plot.draw(&Rectangle::new([(0.0, middle + 0.35), (value, middle - 0.35)], colour.filled()))?;
        plot.draw(&(EmptyElement::at((0.0, middle)) + label(server.subject.clone(), -6, HPos::Right)))?;
        plot.draw(&(EmptyElement::at((value, middle)) + label(format!("{value:.decimals$}"), 6, HPos::Left)))?;
    }
    Ok(())
}

fn thousandths(count: impl Into<f64>) -> f64 {
    count.into() / 1e3
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::Sample;

    #[test]
    fn a_chart_shows_only_what_was_measured() {
        let mut report = Report::default();
        report.add(compare::BUSY_ROW, Column::Prosody, [99.0, 12.3, 1.0]);

        let svg = cpu(&[&report]).unwrap().unwrap();
        assert!(svg.contains("Prosody") && svg.contains("\n12.3\n"), "{svg}");
        assert!(!svg.contains("working day"), "{svg}");
        assert_eq!(kill(&[&report]).unwrap(), None);
    }

    #[test]
    fn messages_at_one_pixel_share_a_dot() {
        let samples = [(-900, 2000), (-900, 2001), (10, 31_000)].map(|(sent_ms, latency_us)| Sample { sent_ms, latency_us });
        let report = Report { timelines: vec![Timeline { accounts: 0, samples: samples.into() }], ..Report::default() };

        let svg = kill(&[&report]).unwrap().unwrap();
        assert_eq!(svg.matches("<circle").count(), 2);
        assert!(svg.contains("at most 31 ms"), "{svg}");
    }
}
