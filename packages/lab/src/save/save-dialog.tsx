/** The dialog that saves the simulated run as an HTML page, or the current diagram as an image. */
import { useSignal } from '@preact/signals';
import type { JSX } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { ActionButton } from '../page/action-button.tsx';
import { closeDialog, showDialog } from '../page/show-dialog.ts';
import type { View, ViewEntry } from '../page/views.ts';
import type { RunStore } from '../run/store.ts';
import { savePicture, type ViewToSave } from './save-picture.ts';
import { saveRun } from './save-run.ts';

const OWN_SCENARIO_NOTICE =
  'Only your computer has this scenario, so others cannot open a link. Save the run as an HTML page, and send that.';

export async function openSaveDialog(run: RunStore, view: ViewEntry, replacesLink: boolean): Promise<void> {
  const { describeRun } = await view.load();
  const reason = replacesLink ? OWN_SCENARIO_NOTICE : '';
  showDialog(<SaveDialog run={run} view={view} describeRun={describeRun} reason={reason} onClose={closeDialog} />);
}

interface SaveDialogProps {
  readonly run: RunStore;
  readonly view: ViewToSave;
  readonly describeRun: View['describeRun'];
  /** An explanation to show if the dialog opened in place of another action. Otherwise empty. */
  readonly reason: string;
  readonly onClose: () => void;
}

function SaveDialog({ run, view, describeRun, reason, onClose }: SaveDialogProps): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null);
  const isBusy = useSignal(false);
  const shownRun = describeRun === undefined ? {} : describeRun(run);
  useEffect(() => {
    dialog.current?.showModal();
    // Pause playback, so that the saved file matches what is on screen.
    const wasPlaying = run.isPlaying.peek();
    run.pause();
    return () => {
      if (wasPlaying) run.play();
    };
  }, []);
  const save = async (saveFile: () => Promise<void>): Promise<void> => {
    if (isBusy.value) return;
    isBusy.value = true;
    try {
      await saveFile();
    } catch (error) {
      run.errorMessage.value = error instanceof Error ? error.message : String(error);
    }
    onClose();
  };
  return (
    <dialog ref={dialog} class="setup-dialog" aria-labelledby="save-title" onClose={onClose}>
      <h2 id="save-title">Save as a file</h2>
      <p>{isBusy.value ? 'Preparing the file…' : reason || 'You do not need the lab to open these files.'}</p>
      <div class="acts">
        {view.hasRun && shownRun !== null && (
          <ActionButton
            icon="clock"
            label="The run, as a page"
            shortcut="R"
            onClick={() => void save(() => saveRun(run, view.id, shownRun))}
          />
        )}
        <ActionButton
          icon="write"
          label="The picture, as SVG"
          shortcut="V"
          onClick={() => void save(() => savePicture(run, view, 'svg'))}
        />
        <ActionButton
          icon="write"
          label="The picture, as PNG"
          shortcut="P"
          onClick={() => void save(() => savePicture(run, view, 'png'))}
        />
        <ActionButton icon="back" label="Cancel" shortcut="Escape" onClick={() => dialog.current?.close()} />
      </div>
    </dialog>
  );
}
