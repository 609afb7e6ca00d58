//! SVG line plots with linear axes and ticks at round numbers.

use std::fmt::Write as _;

/// The plot size in SVG user units. The plot scales with the page.
const WIDTH: f64 = 760.0;
const HEIGHT: f64 = 280.0;
/// The margins around the plot area.
const LEFT: f64 = 64.0;
const RIGHT: f64 = 16.0;
const TOP: f64 = 14.0;
const BOTTOM: f64 = 44.0;
/// The approximate number of ticks per axis.
const TICKS: f64 = 6.0;

/// A data series.
pub(super) struct Line {
    /// The legend label.
    pub(super) name: &'static str,
    /// The index of a colour in the stylesheet.
    pub(super) colour: usize,
    /// The points in ascending x order. A `None` leaves a gap.
    pub(super) points: Vec<(f64, Option<f64>)>,
}

/// A line plot.
pub(super) struct Plot {
    pub(super) title: &'static str,
    /// The x-axis label.
    pub(super) x_label: &'static str,
    /// The y-axis label.
    pub(super) y_label: &'static str,
    /// The x-axis ticks and their labels; empty for automatic ticks.
    pub(super) ticks: Vec<(f64, String)>,
    pub(super) lines: Vec<Line>,
}

/// Escapes text for HTML.
pub(super) fn escape(text: &str) -> String {
    let entities = [('&', "&amp;"), ('<', "&lt;"), ('>', "&gt;"), ('"', "&quot;"), ('\'', "&#39;")];
    entities.into_iter().fold(text.to_owned(), |text, (letter, entity)| text.replace(letter, entity))
}

/// Returns a tick spacing of 1, 2 or 5 times a power of ten that yields about `TICKS` ticks.
fn step(span: f64) -> f64 {
    let rough = (span / TICKS).max(f64::MIN_POSITIVE);
    let power = 10_f64.powf(rough.log10().floor());
    let fits = [1.0, 2.0, 5.0, 10.0].into_iter().find(|times| times * power >= rough);
    fits.unwrap_or(10.0) * power
}

/// Formats a tick label.
fn number(value: f64) -> String {
    if value.abs() >= 1_000_000.0 {
        format!("{:.1}M", value / 1_000_000.0)
    } else if value.abs() >= 10_000.0 {
        format!("{:.0}k", value / 1_000.0)
    } else if value.fract().abs() < 1e-9 {
        format!("{value:.0}")
    } else {
        format!("{value:.2}").trim_end_matches('0').to_owned()
    }
}

/// Returns evenly spaced round numbers from 0 to the first one at or above `top`.
fn round_ticks(top: f64) -> Vec<f64> {
    let step = step(top.max(f64::MIN_POSITIVE));
    let mut ticks = vec![0.0];
    let mut at = 0.0;
    while at < top {
        at += step;
        ticks.push(at);
    }
    ticks
}

impl Plot {
    /// Renders the plot and its legend.
    pub(super) fn svg(&self) -> String {
        let points = || self.lines.iter().flat_map(|line| &line.points);
        let highest = points().filter_map(|(_, y)| *y).fold(0.0, f64::max);
        let y_ticks = round_ticks(if highest > 0.0 { highest } else { 1.0 });
        let top = y_ticks.last().copied().unwrap_or(1.0);
        let furthest = points().map(|(x, _)| *x).fold(0.0, f64::max);
        let furthest = self.ticks.iter().map(|(x, _)| *x).fold(furthest, f64::max).max(f64::MIN_POSITIVE);
        let x = |value: f64| LEFT + value / furthest * (WIDTH - LEFT - RIGHT);
        let y = |value: f64| HEIGHT - BOTTOM - value / top * (HEIGHT - TOP - BOTTOM);
        let mut svg = format!(
            "<figure><figcaption>{}</figcaption><svg viewBox=\"0 0 {WIDTH} {HEIGHT}\" role=\"img\" aria-label=\"{}\">",
            escape(self.title),
            escape(self.title)
        );
        for tick in &y_ticks {
            let at = y(*tick);
            svg += &grid_line((LEFT, at), (WIDTH - RIGHT, at));
            svg += &text("class=\"tick up\"", LEFT - 8.0, at + 4.0, &number(*tick));
        }
        for (tick, name) in self.x_ticks(furthest) {
            svg += &grid_line((x(tick), TOP), (x(tick), HEIGHT - BOTTOM));
            svg += &text("class=\"tick\"", x(tick), HEIGHT - BOTTOM + 16.0, &name);
        }
        for line in &self.lines {
            write!(svg, "<path class=\"line c{}\" d=\"{}\"/>", line.colour, path(line, &x, &y)).ok();
            for (at, value) in line.points.iter().filter_map(|(x, y)| Some((*x, (*y)?))) {
                let (cx, cy) = (x(at), y(value));
                let tip = format!("{} at {}: {value:.2}", line.name, number(at));
                write!(svg, "<circle class=\"dot c{}\" cx=\"{cx:.1}\" cy=\"{cy:.1}\" r=\"2\"><title>{}</title></circle>", line.colour, escape(&tip)).ok();
            }
        }
        svg += &text("class=\"axis\"", (LEFT + WIDTH - RIGHT) / 2.0, HEIGHT - 6.0, self.x_label);
        svg += &text(
            "class=\"axis\" transform=\"rotate(-90)\"",
            -(HEIGHT - BOTTOM + TOP) / 2.0,
            14.0,
            self.y_label,
        );
        svg += "</svg><p class=\"legend\">";
        for line in &self.lines {
            write!(svg, "<span class=\"c{}\">{}</span> ", line.colour, escape(line.name)).ok();
        }
        svg + "</p></figure>\n"
    }

    fn x_ticks(&self, furthest: f64) -> Vec<(f64, String)> {
        if !self.ticks.is_empty() {
            return self.ticks.clone();
        }
        let within = round_ticks(furthest).into_iter().filter(|tick| *tick <= furthest);
        within.map(|tick| (tick, number(tick))).collect()
    }
}

fn text(attributes: &str, x: f64, y: f64, content: &str) -> String {
    format!("<text {attributes} x=\"{x:.1}\" y=\"{y:.1}\">{}</text>", escape(content))
}

fn grid_line((x1, y1): (f64, f64), (x2, y2): (f64, f64)) -> String {
    format!("<line class=\"grid\" x1=\"{x1:.1}\" x2=\"{x2:.1}\" y1=\"{y1:.1}\" y2=\"{y2:.1}\"/>")
}

/// Returns a line's SVG path data, starting a new subpath after each gap.
fn path(line: &Line, x: &impl Fn(f64) -> f64, y: &impl Fn(f64) -> f64) -> String {
    let (mut path, mut connected) = (String::new(), false);
    for (at, value) in &line.points {
        let Some(value) = value else {
            connected = false;
            continue;
        };
        let command = if connected { 'L' } else { 'M' };
        write!(path, "{command}{:.1} {:.1}", x(*at), y(*value)).ok();
        connected = true;
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ticks_are_round_and_cover_the_data() {
        for top in [0.7, 3.0, 42.0, 507.0, 12_345.0] {
            let ticks = round_ticks(top);
            assert!((4..=12).contains(&ticks.len()), "{top}: {ticks:?}");
            assert!(*ticks.last().unwrap() >= top && ticks[0] == 0.0);
        }
        assert_eq!(round_ticks(500.0), [0.0, 100.0, 200.0, 300.0, 400.0, 500.0]);
    }

    #[test]
    fn a_line_has_a_gap_where_data_is_missing() {
        let line = Line {
            name: "x",
            colour: 1,
            points: vec![(0.0, Some(1.0)), (1.0, None), (2.0, Some(3.0)), (3.0, Some(4.0))],
        };
        assert_eq!(path(&line, &|x| x, &|y| y), "M0.0 1.0M2.0 3.0L3.0 4.0");
    }

    #[test]
    fn html_is_escaped() {
        assert_eq!(escape("<script>\"&'"), "&lt;script&gt;&quot;&amp;&#39;");
    }
}
